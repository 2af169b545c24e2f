package webhook

import (
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The secret, the message and the signature are those of the specification of Standard Webhooks.
func TestASignatureIsThatOfStandardWebhooks(t *testing.T) {
	header := http.Header{}
	body := []byte(`{"test": 2432232314}`)
	require.NoError(t, Sign(header, "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw", "msg_p5jXN8AQM9LWM0D4loKWxJek", time.Unix(1614265330, 0), body))
	require.Equal(t, "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=", header.Get("Webhook-Signature"))
	require.Equal(t, "1614265330", header.Get("Webhook-Timestamp"))
}

func TestAWebhookCannotReachWhatOnlyThisMachineSees(t *testing.T) {
	for _, address := range []string{
		"127.0.0.1", "10.1.2.3", "172.16.0.1", "192.168.1.1", "169.254.169.254", "100.100.100.200", "0.0.0.0", "224.0.0.1",
		"255.255.255.255", "::1", "::", "fe80::1", "fe80::1%eth0", "fd00:ec2::254", "::ffff:127.0.0.1", "::ffff:169.254.169.254",
		"64:ff9b::a9fe:a9fe", "2002:7f00:1::",
	} {
		require.ErrorIs(t, checkPublic(net.JoinHostPort(address, "80")), errPrivate, address)
	}
	for _, address := range []string{"1.1.1.1", "2606:4700:4700::1111", "::ffff:8.8.8.8"} {
		require.NoError(t, checkPublic(net.JoinHostPort(address, "443")), address)
	}

	hits := 0
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { hits++ }))
	defer server.Close()
	_, port, err := net.SplitHostPort(server.Listener.Addr().String())
	require.NoError(t, err)
	for _, host := range []string{"127.0.0.1", "localhost", "[::ffff:127.0.0.1]", "0.0.0.0"} {
		err := NewClient(false).Post(t.Context(), "http://"+host+":"+port+"/secret", nil, nil)
		require.ErrorIs(t, err, errPrivate, host)
		require.NotContains(t, err.Error(), "secret")
	}
	require.Zero(t, hits)
}

func TestARedirectAndAnErrorAreNoDelivery(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/moved" {
			http.Redirect(w, r, "http://169.254.169.254/", http.StatusTemporaryRedirect)
			return
		}
		http.Error(w, "no_such_channel "+r.URL.Path, http.StatusNotFound)
	}))
	defer server.Close()
	c := NewClient(true)
	require.ErrorContains(t, c.Post(t.Context(), server.URL+"/moved", nil, nil), "307")
	err := c.Post(t.Context(), server.URL+"/secret", nil, nil)
	require.ErrorContains(t, err, "404")
	require.NotContains(t, err.Error(), "secret", "the reply repeats the URL")
	var refusal *Refusal
	require.ErrorAs(t, err, &refusal)
	require.Equal(t, "no_such_channel /secret", refusal.Reply)
}

package https

import (
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/go-json-experiment/json/jsontext"
)

// AnswerPlain returns the response to a request that came without TLS. host is where the server speaks HTTPS. Browsers
// that open a page are sent there. Programs get an error: if they were redirected, they would go on to send their key
// and their events in the clear each time.
func AnswerPlain(request *http.Request, host string) *http.Response {
	response := &http.Response{
		StatusCode: http.StatusBadRequest,
		ProtoMajor: 1,
		ProtoMinor: 1,
		Header:     http.Header{"Content-Type": {"application/json; charset=utf-8"}, "Cache-Control": {"no-store"}},
		Close:      true,
		Request:    request,
	}
	address := "https://" + host
	message := "this port needs TLS; use " + address
	opensPage := request.Method == http.MethodGet && strings.Contains(request.Header.Get("Accept"), "text/html")
	if opensPage && host != "" {
		response.StatusCode = http.StatusFound // not permanent: the port may serve something else one day
		response.Header.Set("Location", address+request.URL.RequestURI())
	}
	quoted, _ := jsontext.AppendQuote(nil, message) // what is no UTF-8 is replaced
	text := `{"error":{"code":"bad_request","message":` + string(quoted) + `}}`
	response.Body = io.NopCloser(strings.NewReader(text))
	response.ContentLength = int64(len(text))
	return response
}

const (
	// standardPort is the port of https:// addresses without one.
	standardPort = 443

	maxRedirectHeaders = 16 << 10
	redirectTimeout    = 5 * time.Second
)

// NewRedirector returns a server for plain HTTP that answers like AnswerPlain. port is that of HTTPS. The server answers
// the challenges of acme, unless that is nil.
func NewRedirector(port int, acme *ACME) *http.Server {
	s := &http.Server{
		MaxHeaderBytes: maxRedirectHeaders,
		ReadTimeout:    redirectTimeout,
		WriteTimeout:   redirectTimeout,
		Handler: http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
			answer := AnswerPlain(request, withPort(request.Host, port))
			for name, values := range answer.Header {
				w.Header()[name] = values
			}
			w.WriteHeader(answer.StatusCode)
			_, _ = io.Copy(w, answer.Body)
		}),
	}
	if acme != nil {
		s.Handler = acme.HandleChallenges(s.Handler)
	}
	s.SetKeepAlivesEnabled(false)
	return s
}

// withPort replaces the port of a Host header.
func withPort(host string, port int) string {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	host = strings.Trim(host, "[]")
	if port == standardPort {
		if strings.Contains(host, ":") { // an IPv6 address
			return "[" + host + "]"
		}
		return host
	}
	return net.JoinHostPort(host, strconv.Itoa(port))
}

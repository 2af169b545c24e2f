package encrypted

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/signer"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/google"
)

const (
	kmsTimeout  = 10 * time.Second
	maxKMSBytes = 64 << 10 // of a response
)

var (
	awsKey    = regexp.MustCompile(`^arn:(aws[a-z-]*):kms:([a-z0-9-]+):([0-9]+):key/([A-Za-z0-9-]+)$`)
	googleKey = regexp.MustCompile(`^projects/[^/]+/locations/[^/]+/keyRings/[^/]+/cryptoKeys/[^/]+$`)
)

// newKMS returns a key of AWS KMS, named by its ARN, or of Google Cloud KMS, named by its resource ID. endpoint replaces the public
// address of the service; "" for that.
func newKMS(key, endpoint string) (Master, error) {
	if endpoint != "" {
		u, err := url.Parse(endpoint)
		if err != nil || u.Host == "" {
			return nil, fmt.Errorf("%q is not the URL of a key service", endpoint)
		}
		// The request has the data keys.
		if address, err := netip.ParseAddr(u.Hostname()); u.Scheme != "https" && (err != nil || !address.IsLoopback()) {
			return nil, fmt.Errorf("the key service %s must use https", endpoint)
		}
	}
	client := &http.Client{Timeout: kmsTimeout}
	if arn := awsKey.FindStringSubmatch(key); arn != nil {
		return newAWS(arn, endpoint, client), nil
	}
	if googleKey.MatchString(key) {
		return newGoogle(key, endpoint, client)
	}
	return nil, fmt.Errorf("%q is not a key: write arn:aws:kms:REGION:ACCOUNT:key/ID for AWS, no alias, or "+
		"projects/PROJECT/locations/LOCATION/keyRings/RING/cryptoKeys/KEY for Google Cloud", key)
}

// amazon wraps keys with AWS KMS.
type amazon struct {
	name     string
	key      string // ARN
	region   string
	endpoint string
	client   *http.Client
	roles    *credentials.Credentials
}

func newAWS(arn []string, endpoint string, client *http.Client) *amazon {
	partition, region, account, id := arn[1], arn[2], arn[3], arn[4]
	if endpoint == "" {
		endpoint = "https://kms." + region + ".amazonaws.com/"
		if partition == "aws-cn" {
			endpoint = "https://kms." + region + ".amazonaws.com.cn/"
		}
	}
	return &amazon{
		// Without the region: a multi-region key has the same ID everywhere, and a backup can be restored in another one.
		name: "aws-kms:" + account + "/" + id, key: arn[0], region: region, endpoint: endpoint, client: client,
		roles: credentials.NewChainCredentials([]credentials.Provider{
			&credentials.EnvAWS{}, &credentials.FileAWSCredentials{}, &credentials.IAM{Client: client},
		}),
	}
}

func (a *amazon) Name() string { return a.name }

func (a *amazon) Wrap(ctx context.Context, secret []byte) ([]byte, error) {
	var answer struct{ CiphertextBlob []byte }
	err := a.call(ctx, "Encrypt", map[string]any{"KeyId": a.key, "Plaintext": secret}, &answer)
	if err == nil && len(answer.CiphertextBlob) == 0 {
		err = errors.New("AWS KMS has returned no ciphertext")
	}
	return answer.CiphertextBlob, err
}

func (a *amazon) Unwrap(ctx context.Context, wrapped []byte) ([]byte, error) {
	var answer struct{ Plaintext []byte }
	err := a.call(ctx, "Decrypt", map[string]any{"KeyId": a.key, "CiphertextBlob": wrapped}, &answer)
	return answer.Plaintext, err
}

// call runs an operation of the JSON 1.1 protocol, signed with Signature Version 4.
func (a *amazon) call(ctx context.Context, operation string, arguments map[string]any, answer any) error {
	body, err := json.Marshal(arguments)
	if err != nil {
		return err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, a.endpoint, bytes.NewReader(body))
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/x-amz-json-1.1")
	r.Header.Set("X-Amz-Target", "TrentService."+operation)
	with, err := a.roles.GetWithContext(nil)
	if err != nil {
		return fmt.Errorf("find credentials for AWS: %w", err)
	}
	if with.AccessKeyID == "" {
		return errors.New("there are no credentials for AWS KMS; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or give the machine a role")
	}
	r.URL.Path = cmp.Or(r.URL.Path, "/") // as it is sent
	sum := sha256.Sum256(body)
	r.Header.Set("X-Amz-Content-Sha256", hex.EncodeToString(sum[:])) // the signer takes the hash of the body from here
	r = signer.SignV4WithServiceType(*r, with.AccessKeyID, with.SecretAccessKey, with.SessionToken, a.region, "kms")
	var problem struct {
		Type    string `json:"__type"` // such as AccessDeniedException, perhaps after a namespace and #
		Message string // some errors write it small, which encoding/json accepts
	}
	return ask(a.client, r, "AWS KMS", answer, &problem, func() string { return problem.Type + ": " + problem.Message })
}

// googleCloud wraps keys with Google Cloud KMS.
type googleCloud struct {
	key      string
	endpoint string
	client   *http.Client
}

func newGoogle(key, endpoint string, client *http.Client) (Master, error) {
	if endpoint == "" {
		endpoint = "https://cloudkms.googleapis.com"
	}
	ctx := context.WithValue(context.Background(), oauth2.HTTPClient, client)
	found, err := google.FindDefaultCredentials(ctx, "https://www.googleapis.com/auth/cloudkms")
	if err != nil {
		return nil, fmt.Errorf("find credentials for Google Cloud: %w", err)
	}
	signed := oauth2.NewClient(ctx, found.TokenSource)
	signed.Timeout = kmsTimeout
	return &googleCloud{key: key, endpoint: strings.TrimSuffix(endpoint, "/"), client: signed}, nil
}

func (g *googleCloud) Name() string { return "gcp-kms:" + g.key }

func (g *googleCloud) Wrap(ctx context.Context, secret []byte) ([]byte, error) {
	var answer struct {
		Ciphertext       []byte `json:"ciphertext"`
		CiphertextCRC    int64  `json:"ciphertextCrc32c,string"`
		VerifiedPlainCRC bool   `json:"verifiedPlaintextCrc32c"`
	}
	err := g.call(ctx, "encrypt", map[string]any{"plaintext": secret, "plaintextCrc32c": crcOf(secret)}, &answer)
	if err == nil && (!answer.VerifiedPlainCRC || answer.CiphertextCRC != crcOf(answer.Ciphertext)) {
		err = errors.New("the exchange with Google Cloud KMS was damaged on its way")
	}
	return answer.Ciphertext, err
}

func (g *googleCloud) Unwrap(ctx context.Context, wrapped []byte) ([]byte, error) {
	var answer struct {
		Plaintext    []byte `json:"plaintext"`
		PlaintextCRC int64  `json:"plaintextCrc32c,string"`
	}
	err := g.call(ctx, "decrypt", map[string]any{"ciphertext": wrapped, "ciphertextCrc32c": crcOf(wrapped)}, &answer)
	if err == nil && answer.PlaintextCRC != crcOf(answer.Plaintext) {
		err = errors.New("the exchange with Google Cloud KMS was damaged on its way")
	}
	return answer.Plaintext, err
}

func crcOf(data []byte) int64 { return int64(crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli))) }

func (g *googleCloud) call(ctx context.Context, operation string, arguments map[string]any, answer any) error {
	for name, value := range arguments {
		if number, ok := value.(int64); ok { // 64-bit numbers are text in the JSON of Google's APIs
			arguments[name] = fmt.Sprint(number)
		}
	}
	body, err := json.Marshal(arguments)
	if err != nil {
		return err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, g.endpoint+"/v1/"+g.key+":"+operation, bytes.NewReader(body))
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/json")
	var problem struct {
		Error struct {
			Status  string `json:"status"` // such as PERMISSION_DENIED
			Message string `json:"message"`
		} `json:"error"`
	}
	return ask(g.client, r, "Google Cloud KMS", answer, &problem, func() string { return problem.Error.Status + ": " + problem.Error.Message })
}

// ask sends a request and decodes the answer, or the problem if the status is not 200.
func ask(client *http.Client, r *http.Request, service string, answer, problem any, describe func() string) error {
	response, err := client.Do(r)
	if err != nil {
		return fmt.Errorf("ask %s: %w", service, err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(io.LimitReader(response.Body, maxKMSBytes))
	if err != nil {
		return fmt.Errorf("ask %s: %w", service, err)
	}
	if response.StatusCode != http.StatusOK {
		_ = json.Unmarshal(text, problem) // a proxy may answer with something else
		return fmt.Errorf("%s responds with %s: %.300s", service, response.Status, describe())
	}
	if err := json.Unmarshal(text, answer); err != nil {
		return fmt.Errorf("read the answer of %s: %w", service, err)
	}
	return nil
}

// Package statesync transfers the state of one node to another that needs log entries which no
// longer exist. The receiver requests a snapshot of the engine, downloads the files that it lacks
// in pieces, and replaces its engine's state.
//
// The sender holds the files under a lease that expires when it is not used. The receiver stores
// files under their checksum in a directory of its own, so a lost connection, a crash or a change
// of the sender costs only the current piece. A file is used only after its checksum was verified
// and its content synced.
//
//	POST /cluster/state?lease=ID                         the manifest, see engine.ReadSnapshot; 202 while it is created
//	GET  /cluster/state/file?lease=ID&name=&from=&bytes= a piece of a file, at most MaxPieceBytes
//	POST /cluster/state/digest?lease=ID                  see engine.Snapshot.Digest; 202 while it is computed
//	POST /cluster/state/release?lease=ID
package statesync

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"time"

	"github.com/google/uuid"
	"github.com/valyala/fasthttp"

	"spoor/cluster/transport"
	"spoor/engine"
)

// Paths of requests between nodes.
const (
	pathState   = "/cluster/state"
	pathFile    = "/cluster/state/file"
	pathDigest  = "/cluster/state/digest"
	pathRelease = "/cluster/state/release"
)

const (
	// MaxPieceBytes is the maximum size of a piece.
	MaxPieceBytes = 4 << 20
	// maxManifestBytes fits in one response: about 50,000 files.
	maxManifestBytes = 16 << 20
	// manifestWait is how long a request waits for a manifest or a digest.
	manifestWait = 10 * time.Second
)

// Source is the state of another node.
type Source interface {
	// Manifest takes a snapshot, which is unchanged until Close.
	Manifest(ctx context.Context) ([]byte, error)
	// ReadAt reads len(p) bytes of a file in the snapshot.
	ReadAt(ctx context.Context, name string, p []byte, off int64) error
	Close()
}

// Digester is a Source with which a damaged node can keep its intact segments.
type Digester interface {
	// Digest returns the digest of the snapshot. The first call reads all events.
	Digest(ctx context.Context) (engine.Hash, error)
}

// ErrLease is wrapped when a snapshot is no longer held; take a new one.
var ErrLease = errors.New("the snapshot is no longer available")

// remote is a Source on another node.
type remote struct {
	port          *transport.Transport
	node, address string
	lease         string
}

// Remote returns the state of the node at an address.
func Remote(port *transport.Transport, node, address string) Source {
	return &remote{port: port, node: node, address: address, lease: uuid.NewString()}
}

// call sends a request and passes the response body to use, which must not keep it.
func (r *remote) call(ctx context.Context, method, path string, query url.Values,
	use func(body []byte) error,
) (status int, err error) {
	req, resp := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(req)
	defer fasthttp.ReleaseResponse(resp)
	query.Set("lease", r.lease)
	req.Header.SetMethod(method)
	req.Header.SetHost(r.node)
	req.SetRequestURI(path + "?" + query.Encode())
	if err := r.port.Call(ctx, r.node, r.address, req, resp); err != nil {
		return 0, err
	}
	switch status := resp.StatusCode(); status {
	case fasthttp.StatusOK:
		return status, use(resp.Body())
	case fasthttp.StatusAccepted:
		return status, nil
	case fasthttp.StatusGone:
		return status, fmt.Errorf("node %s: %w", r.node, ErrLease)
	default:
		return status, fmt.Errorf("node %s: %d: %.300s", r.node, status, resp.Body())
	}
}

func (r *remote) Manifest(ctx context.Context) ([]byte, error) { return r.await(ctx, pathState) }

// Digest implements Digester. Older nodes do not know the path.
func (r *remote) Digest(ctx context.Context) (digest engine.Hash, err error) {
	text, err := r.await(ctx, pathDigest)
	if err == nil {
		err = digest.UnmarshalText(text)
	}
	return digest, err
}

// await repeats a request until its result is ready.
func (r *remote) await(ctx context.Context, path string) (result []byte, err error) {
	for {
		within, cancel := context.WithTimeout(ctx, 2*manifestWait)
		status, err := r.call(within, fasthttp.MethodPost, path, url.Values{}, func(body []byte) error {
			result = append([]byte(nil), body...)
			return nil
		})
		cancel()
		if err != nil || status == fasthttp.StatusOK {
			return result, err
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
	}
}

func (r *remote) ReadAt(ctx context.Context, name string, p []byte, off int64) error {
	q := url.Values{"name": {name}, "from": {strconv.FormatInt(off, 10)}, "bytes": {strconv.Itoa(len(p))}}
	_, err := r.call(ctx, fasthttp.MethodGet, pathFile, q, func(body []byte) error {
		if len(body) != len(p) {
			return fmt.Errorf("node %s sent %d bytes of %s at %d instead of %d", r.node, len(body), name, off, len(p))
		}
		copy(p, body)
		return nil
	})
	return err
}

// releaseTimeout limits the release of a lease; otherwise it expires.
const releaseTimeout = 2 * time.Second

func (r *remote) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	_, _ = r.call(ctx, fasthttp.MethodPost, pathRelease, url.Values{}, func([]byte) error { return nil })
}

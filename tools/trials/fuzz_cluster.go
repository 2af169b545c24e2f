//go:build linux

package main

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"spoor/engine/audit"
	"spoor/internal/frame"
)

const (
	guestID      = "guest"
	guestDisk    = "0123456789abcdef0123456789abcdef"
	guestProject = "fuzzed"
	// floodConnections send a large message each at the same time. Together that is more than the memory of a node.
	floodConnections = 40
	floodBytes       = 16 << 20
)

// A guest is a member without a vote whose requests and responses are malformed. Members trust each other, so it sends nothing
// that is well-formed and harmful, such as a log entry or a state that a node would accept.
type guest struct {
	w        *world
	corpus   *corpus
	tls      *tls.Config
	port     net.Listener
	serving  sync.WaitGroup
	clusters map[string]string // IDs by project
	formats  json.RawMessage   // those of the real nodes, so that the cluster keeps all its features
}

// A hello begins a connection between nodes.
type hello struct {
	Protocol int             `json:"protocol"`
	Cluster  string          `json:"cluster"`
	From     string          `json:"from"`
	To       string          `json:"to"`
	Purpose  string          `json:"purpose"`
	Group    string          `json:"group,omitempty"`
	Formats  json.RawMessage `json:"formats,omitempty"`
	Refused  object          `json:"refused,omitempty"`
}

func frameHello(payload string) []byte {
	b := append(binary.LittleEndian.AppendUint32([]byte("SPOORPER"), uint32(len(payload))), payload...)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)))
}

func readHello(c net.Conn) (h hello, err error) {
	var header [12]byte
	if _, err := io.ReadFull(c, header[:]); err != nil {
		return h, err
	}
	rest := make([]byte, binary.LittleEndian.Uint32(header[8:])+4)
	if _, err := io.ReadFull(c, rest); err != nil {
		return h, err
	}
	return h, json.Unmarshal(rest[:len(rest)-4], &h)
}

// invite adds a guest to the cluster.
func invite(ctx context.Context, w *world, c *corpus, r *rand.Rand) (*guest, error) {
	certs := filepath.Join(w.dir, "certs")
	if err := w.spoor(ctx, "cluster", "certs", "--dir", certs, guestID); err != nil {
		return nil, err
	}
	pair, err := tls.LoadX509KeyPair(filepath.Join(certs, guestID+".pem"), filepath.Join(certs, guestID+".key"))
	if err != nil {
		return nil, err
	}
	g := &guest{w: w, corpus: c, tls: &tls.Config{Certificates: []tls.Certificate{pair}, InsecureSkipVerify: true}, clusters: map[string]string{}}
	if _, err := w.insist(ctx, r, http.MethodPut, "/api/projects/"+guestProject, "{}"); err != nil {
		return nil, err
	}
	for _, m := range w.all() {
		for _, project := range []string{"", guestProject} {
			if err := retry(ctx, time.Minute, func() error { return g.learn(m, project) }); err != nil {
				return nil, err
			}
		}
	}
	join := toJSON(object{"id": guestID, "disk": guestDisk, "address": address(here) + ":7490", "formats": g.formats, "voter": false})
	if _, err := w.insist(ctx, r, http.MethodPost, "/api/cluster/join", join); err != nil {
		return nil, err
	}
	if g.port, err = tls.Listen("tcp", address(here)+":7490", g.tls); err != nil {
		return nil, err
	}
	g.serving.Go(func() { g.serve(r) })
	return g, nil
}

// leave removes the guest from the cluster.
func (g *guest) leave(ctx context.Context) error {
	_ = g.port.Close()
	g.serving.Wait()
	return retry(ctx, time.Minute, func() error {
		_, err := g.w.all()[0].ask(ctx, http.MethodDelete, "/api/cluster/nodes/"+guestID, "")
		if statusOf(err) == http.StatusNotFound { // the response to an earlier attempt was lost
			return nil
		}
		return err
	})
}

// learn reads the ID of a cluster from the response to a hello, which may be a refusal.
func (g *guest) learn(m *machine, project string) error {
	c, h, err := g.greet(m, "call", project)
	if err != nil {
		return err
	}
	if h.Group == project {
		g.clusters[project], g.formats = h.Cluster, h.Formats
	} else {
		err = fmt.Errorf("%s: %v", m.name(), h.Refused)
	}
	return errors.Join(err, c.Close())
}

func (g *guest) greet(m *machine, purpose, project string) (net.Conn, hello, error) {
	raw, err := net.DialTimeout("tcp", address(m.number)+":7490", hangsAfter)
	if err != nil {
		return nil, hello{}, err
	}
	c := tls.Client(raw, g.tls)
	_ = c.SetDeadline(time.Now().Add(hangsAfter))
	own := hello{Protocol: 1, Cluster: g.clusters[project], From: guestID, To: m.name(), Purpose: purpose, Group: project, Formats: g.formats}
	_, _ = c.Write(frameHello(toJSON(own))) // reading fails, too
	h, err := readHello(c)
	if err != nil {
		return nil, h, errors.Join(err, raw.Close())
	}
	return c, h, nil
}

// connect returns a connection that has passed the greeting. It tries again, because a busy node gives up on a slow greeting.
func (g *guest) connect(ctx context.Context, m *machine, purpose, project string) (c net.Conn, err error) {
	var h hello
	err = retry(ctx, 3*patience, func() (err error) {
		c, h, err = g.greet(m, purpose, project)
		return err
	})
	if err == nil && h.Refused != nil {
		err = errors.Join(fmt.Errorf("%s refuses the guest: %v", m.name(), h.Refused), c.Close())
	}
	return c, err
}

// A peerCall is a request on the port for other nodes.
type peerCall struct {
	method, path, body string
	project            string
}

func (p peerCall) head(bodyBytes int) string {
	return fmt.Sprintf("%s %s HTTP/1.1\r\nHost: spoor\r\nAuthorization: Bearer %s\r\nSpoor-Client-Address: 10.0.0.1\r\nContent-Length: %d\r\n\r\n",
		p.method, p.path, readKey, bodyBytes)
}

func (p peerCall) bytes() []byte { return []byte(p.head(len(p.body)) + p.body) }

// call returns the body of the response. Status 500 and silence are errors.
func (g *guest) call(ctx context.Context, m *machine, p peerCall) ([]byte, error) {
	c, err := g.connect(ctx, m, "call", p.project)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(timeFor(p.path)))
	_, _ = c.Write(p.bytes()) // reading fails, too
	response, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		return nil, fmt.Errorf("%s %s %q: %w", p.method, p.path, p.body, err)
	}
	defer response.Body.Close()
	b, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode == http.StatusInternalServerError {
		err = &refusal{response.StatusCode, string(b)}
	}
	if err != nil {
		return nil, fmt.Errorf("%s %s %q: %w", p.method, p.path, p.body, err)
	}
	return b, nil
}

func edgeArgument(r *rand.Rand, usual ...string) string {
	return url.QueryEscape(oneOf(r, oneOf(r, usual, usual, edgeNumbers, edgeTexts)...))
}

// vitals returns almost valid members of the guest's report about itself.
func (g *guest) vitals(r *rand.Rand) string {
	return mutateText(r, fmt.Sprintf(`"id":%q,"disk":%q,"address":"%s:7490","http":"http://guest","version":"1","term":1,"last_index":7,"applied_index":7`,
		guestID, guestDisk, address(here)))
}

// someCall returns an almost valid call of any kind, except those that need a lease.
func (g *guest) someCall(r *rand.Rand) peerCall {
	p := peerCall{method: oneOf(r, http.MethodPost, http.MethodPost, http.MethodGet)}
	switch r.IntN(8) {
	case 0:
		p.path = "/cluster/" + oneOf(r, "vitals", "status", "read-index", "barrier", "state", "state/file", "state/release", "unknown")
		p.body = oneOf(r, edgeTexts...)
	case 1:
		p.path, p.body = "/cluster/announce", "{"+g.vitals(r)+"}"
	case 2: // without formats, it passes all checks but the last
		p.path, p.body, p.project = "/cluster/join-group", "{"+g.vitals(r)+"}", guestProject
	case 3:
		p.path = "/cluster/hash?index=" + edgeArgument(r, "1")
	case 4:
		p.path = "/cluster/repair?from=" + edgeArgument(r, guestID)
		if r.IntN(20) == 0 {
			p.path = "/cluster/compare"
		}
	case 5:
		record := audit.Record{Time: time.Now().UnixMicro(), JSON: []byte(mutateText(r, `{"action":"query","count":1,"actor":{"key":"a"}}`))}
		p.path, p.body = "/audit/records", string(mutateBytes(r, audit.AppendEntry(nil, 0, []audit.Record{record})))
	default: // forwarded from a client
		p.method, p.path, p.body = g.corpus.request(r)
	}
	return p
}

// calls sends a call that is almost valid, or whose HTTP is broken.
func (g *guest) calls(ctx context.Context, r *rand.Rand) error {
	m, p := g.w.pick(r), g.someCall(r)
	switch n := r.IntN(1000); {
	case n < 2:
		p.method, p.path = http.MethodPost, oneOf(r, "/cluster/announce", "/audit/records")
		return g.flood(ctx, m, "call", []byte(p.head(floodBytes+1)), ' ')
	case n < 20:
		return g.readState(ctx, m, r)
	case n < 300:
		c, err := g.connect(ctx, m, "call", p.project)
		if err != nil {
			return err
		}
		sendAndDrain(c, mutateBytes(r, p.bytes()))
		return c.Close()
	}
	_, err := g.call(ctx, m, p)
	return err
}

// readState takes a snapshot, and asks for pieces that it may not have.
func (g *guest) readState(ctx context.Context, m *machine, r *rand.Rand) error {
	lease := fmt.Sprint("?lease=", r.Uint64())
	manifest, err := g.call(ctx, m, peerCall{method: http.MethodPost, path: "/cluster/state" + lease})
	if err != nil {
		return err
	}
	names := []string{"../MANIFEST"}
	for _, part := range strings.Split(string(manifest), `"name":"`)[1:] {
		name, _, _ := strings.Cut(part, `"`)
		names = append(names, name)
	}
	for i := 0; i < 20 && err == nil; i++ {
		piece := fmt.Sprintf("&name=%s&from=%s&bytes=%s", edgeArgument(r, names...), edgeArgument(r, "0", "9"), edgeArgument(r, "1", "4194304"))
		_, err = g.call(ctx, m, peerCall{method: http.MethodGet, path: "/cluster/state/file" + lease + piece})
	}
	_, released := g.call(ctx, m, peerCall{method: http.MethodPost, path: "/cluster/state/release" + lease})
	return errors.Join(err, released)
}

// flood begins a message on many connections, and continues each with floodBytes of filler. None of them ends.
func (g *guest) flood(ctx context.Context, m *machine, purpose string, begin []byte, filler byte) error {
	message := append(begin, bytes.Repeat([]byte{filler}, floodBytes)...)
	for range floodConnections {
		c, err := g.connect(ctx, m, purpose, "")
		if err != nil {
			return err
		}
		defer c.Close()
		_ = c.SetDeadline(time.Now().Add(time.Second))
		_, _ = c.Write(message) // a node should hang up long before the end
	}
	return g.probe(ctx, m)
}

// serve responds once on each connection of a node, until the port is closed.
func (g *guest) serve(r *rand.Rand) {
	for {
		c, err := g.port.Accept()
		if err != nil {
			return
		}
		own := rand.New(rand.NewPCG(r.Uint64(), 0))
		g.serving.Go(func() {
			defer c.Close()
			_ = c.SetDeadline(time.Now().Add(patience))
			g.respond(c, own)
		})
	}
}

func (g *guest) respond(c net.Conn, r *rand.Rand) {
	h, err := readHello(c)
	if err != nil {
		return
	}
	h.From, h.To = h.To, h.From
	_, _ = c.Write(frameHello(toJSON(h)))
	if h.Purpose == "raft" {
		if _, err := c.Read(make([]byte, 1)); err == nil {
			sendAndDrain(c, raftResponse(r))
		}
		return
	}
	request, err := http.ReadRequest(bufio.NewReader(c))
	if err != nil {
		return
	}
	body := g.responseBody(r, request.URL.Path)
	status := oneOf(r, 200, 200, 200, 200, 202, 404, 410, 500)
	head := fmt.Appendf(nil, "HTTP/1.1 %d Any\r\nConnection: close\r\nContent-Length: %d\r\n\r\n", status, len(body))
	if r.IntN(5) == 0 {
		head = mutateBytes(r, head)
	}
	sendAndDrain(c, append(head, body...))
}

func (g *guest) responseBody(r *rand.Rand, path string) []byte {
	sum := `"` + strings.Repeat("0", 64) + `"`
	switch path {
	case "/cluster/vitals":
		return fmt.Appendf(nil, `{%s,"formats":%s}`, g.vitals(r), g.formats)
	case "/cluster/hash":
		hash := `"` + strings.Repeat("1", oneOf(r, 32, 32, 32, 31, 34)) + `"`
		return []byte(mutateText(r, `{"index":1,"error":"a","damaged":true}`,
			`{"index":1,"state":{"applied_index":1,"events":1,"days":[{"day":20000,"events":1,"hash":`+hash+`}],"persons":`+hash+`}}`))
	case "/cluster/state":
		// No content has this checksum, and every variant needs the documents, so no node ever switches to this state.
		members := mutateText(r, `"applied":4000000000,"nextFile":3,"files":[{"name":"1.seg","level":1,"rows":1,"bytes":8}],`+
			`"backup":[{"name":"1.seg","bytes":8,"sha256":`+sum+`,"offloaded":true},{"name":"2.docs","bytes":8,"sha256":`+sum+`}]`)
		manifest := frame.Wrap("SPOORMAN", 1, []byte("{"+members+`,"documents":"2.docs"}`))
		return oneOf(r, manifest, manifest, mutateBytes(r, bytes.Clone(manifest)))
	}
	return make([]byte, oneOf(r, 0, 7, 8, 8, 9))
}

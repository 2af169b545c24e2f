package node

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/go-json-experiment/json"

	"spoor/cluster"
	"spoor/cluster/datadir"
	"spoor/cluster/logstore"
	"spoor/cluster/membership"
	"spoor/cluster/transport"
	"spoor/engine"
	"spoor/segment"
	"spoor/server/core/tasks"
)

// ClusterConfig configures how a node finds and joins others.
type ClusterConfig struct {
	Raft          string   // address to listen on for other nodes; "" for a node that runs alone
	RaftAdvertise string   // address at which other nodes reach this one; default Raft
	Advertise     string   // URL at which clients reach this node
	Join          []string // URLs of members to join, unless the node has data
	JoinToken     string   // for a cluster with keys, unless Config.AdminKey is set
	Learner       bool     // never get a vote
	PeerCert      string   // file with the certificate of this node; its DNS name is the node's ID
	PeerKey       string   // file with its private key
	PeerCA        string   // file with the certificate of the authority for all nodes
}

// Check returns an error if settings contradict each other. It names them by their flags.
func (c *ClusterConfig) Check(id string) error {
	certificateFiles := 0
	for _, file := range []string{c.PeerCert, c.PeerKey, c.PeerCA} {
		if file != "" {
			certificateFiles++
		}
	}
	switch {
	case c.Raft == "" && (len(c.Join) > 0 || c.RaftAdvertise != "" || certificateFiles > 0):
		return errors.New("--join, --raft-advertise and --peer-... need --raft HOST:PORT")
	case certificateFiles != 0 && certificateFiles != 3:
		return errors.New("--peer-cert, --peer-key and --peer-ca must be set together")
	case len(c.Join) > 0 && strings.HasSuffix(c.peerAddress(), ":0"):
		return errors.New("--join needs a --raft address with a fixed port, so that other nodes find this one after a restart")
	case c.Raft != "":
		return transport.CheckNodeID(id)
	}
	return nil
}

// peerAddress is where other nodes reach this one.
func (c *ClusterConfig) peerAddress() string { return cmp.Or(c.RaftAdvertise, c.Raft) }

const (
	// joinTimeout is how long a node tries to join while no member accepts it.
	joinTimeout        = time.Minute
	joinRetryPause     = time.Second
	joinRequestTimeout = 15 * time.Second
	maxJoinResponse    = 64 << 10 // bytes
)

// errJoinRefused is wrapped if another attempt would not help.
var errJoinRefused = errors.New("the cluster refuses this node")

// joinCluster completes the configuration of the Raft node. If the data directory has no log yet and the
// configuration names members, it joins their cluster first.
func (n *Node) joinCluster(ctx context.Context, raft *cluster.Config) (membership.Options, error) {
	cfg := &n.cfg.Cluster
	formats := transport.Formats{
		Commands: transport.Range{Min: engine.MinEntryVersion, Max: engine.MaxEntryVersion},
		Segments: transport.Range{Min: segment.Version, Max: segment.Version},
	}
	raft.Formats = formats
	raft.EntryVersion = engine.EntryVersion
	options := membership.Options{
		HTTP: cfg.Advertise, Version: n.cfg.Version, Formats: formats, Now: time.Now,
		Random: rand.Reader, Logger: n.log,
	}
	var err error
	if cfg.PeerCert != "" {
		if raft.PeerTLS, err = transport.LoadTLS(n.cfg.ID, cfg.PeerCert, cfg.PeerKey, cfg.PeerCA, n.log); err != nil {
			return options, err
		}
		n.certificates["nodes"] = raft.PeerTLS.Certificate
		options.TLS = true
	} else if cfg.Raft != "" {
		if err := transport.CheckLoopback(cfg.Raft); err != nil {
			return options, err
		}
	}
	if options.Disk, err = membership.OpenIdentity(n.fs, n.cfg.DataDir, n.cfg.ID, rand.Reader); err != nil {
		return options, err
	}
	if role := n.cfg.project; role != nil && role.port() != nil { // a group of the default project's cluster
		options.HTTP = role.url()
		options.TLS = role.parent.cfg.Cluster.PeerCert != ""
		raft.Port = role.port()
		raft.Group = role.name
		raft.ClusterID = role.group
		raft.Bootstrap = role.group == logstore.ClusterID{}
		return options, nil
	}
	raft.RaftAddr = cfg.Raft
	raft.RaftAdvertise = cfg.RaftAdvertise
	raft.Bootstrap = len(cfg.Join) == 0
	if raft.Bootstrap {
		return options, nil
	}
	// The survivor of a cluster begins a new one, and keeps its flags.
	raft.MustHaveJoined = !datadir.WasRecovered(n.fs, n.cfg.DataDir)
	joined, err := n.hasLog(ctx)
	if joined || err != nil {
		return options, err
	}
	if n.db.DurableIndex() > 0 {
		return options, fmt.Errorf("%s contains events but no log, so this node cannot join a cluster; use an empty directory", n.cfg.DataDir)
	}
	voter := !cfg.Learner
	response, err := n.join(ctx, membership.JoinRequest{
		ID:      n.cfg.ID,
		Disk:    options.Disk,
		Address: cfg.peerAddress(),
		HTTP:    cfg.Advertise,
		Version: n.cfg.Version,
		Formats: formats,
		Voter:   &voter,
		Token:   cfg.JoinToken,
	})
	if err != nil {
		return options, err
	}
	id, err := hex.DecodeString(response.Cluster)
	if err != nil || len(id) != len(raft.ClusterID) {
		return options, fmt.Errorf("join: invalid cluster ID %.100q in the response", response.Cluster)
	}
	raft.ClusterID = logstore.ClusterID(id)
	n.log.Info("joined the cluster", "cluster", response.Cluster, "leader", response.Leader)
	return options, nil
}

// warnIfAlone tells the operator of a node that is a cluster of its own, and may be meant to be part of another one.
func (n *Node) warnIfAlone() {
	if n.raft.Peers() == nil || len(n.raft.Status().Nodes) > 1 {
		return
	}
	const advice = "If that cluster still runs, stop this node, and join with an empty directory and a new --node-id"
	if strangers := n.members.Strangers(); len(strangers) > 0 {
		n.log.Warn("this node has started a new cluster with the data of another one. "+advice, "former_members", strings.Join(strangers, ", "))
	} else if len(n.cfg.Cluster.Join) > 0 {
		n.log.Warn("this node is a cluster of its own, and does not join the one of --join. " + advice)
	}
}

// hasLog reports whether the node has log entries, and so has joined before. A node that stopped before
// it received any joins again, perhaps with another address.
func (n *Node) hasLog(ctx context.Context) (bool, error) {
	dir := filepath.Join(n.cfg.DataDir, cluster.LogDir)
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	if n.db.DurableIndex() > 0 {
		return true, nil
	}
	log, err := logstore.Verify(ctx, n.fs, dir)
	if errors.Is(err, logstore.ErrNoLog) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("find out whether this node has joined before: %w", err)
	}
	return log.Last > 0, nil
}

// join asks the members in turn until one accepts the node.
func (n *Node) join(ctx context.Context, request membership.JoinRequest) (membership.JoinAnswer, error) {
	body, err := json.Marshal(request)
	if err != nil {
		return membership.JoinAnswer{}, err
	}
	client := &http.Client{Transport: &http.Transport{
		Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: n.cfg.Authorities},
	}}
	defer client.CloseIdleConnections()
	deadline := time.Now().Add(joinTimeout)
	for {
		var lastErr error
		for _, member := range n.cfg.Cluster.Join {
			response, err := sendJoin(ctx, client, member, n.cfg.AdminKey, body)
			if err == nil || errors.Is(err, errJoinRefused) {
				return response, err
			}
			lastErr = fmt.Errorf("join through %s: %w", member, err)
		}
		if ctx.Err() != nil || time.Now().After(deadline) {
			return membership.JoinAnswer{}, lastErr
		}
		n.log.Warn("no member has accepted this node yet; trying again", "error", lastErr)
		tasks.Sleep(ctx, joinRetryPause)
	}
}

func sendJoin(ctx context.Context, client *http.Client, member, key string, body []byte,
) (response membership.JoinAnswer, err error) {
	ctx, cancel := context.WithTimeout(ctx, joinRequestTimeout)
	defer cancel()
	base, err := url.Parse(strings.TrimRight(member, "/"))
	if err != nil || base.Host == "" {
		return response, fmt.Errorf("%w: --join %s is not the URL of a server", errJoinRefused, member)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, base.String()+"/api/cluster/join",
		bytes.NewReader(body))
	if err != nil {
		return response, err
	}
	req.Header.Set("Content-Type", "application/json")
	if key != "" {
		req.Header.Set("Authorization", "Bearer "+key)
	}
	resp, err := client.Do(req)
	if err != nil {
		return response, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxJoinResponse))
	if err != nil {
		return response, err
	}
	if resp.StatusCode == http.StatusOK {
		return response, json.Unmarshal(text, &response)
	}
	var failure struct {
		Error struct {
			Message string `json:"message"`
		} `json:"error"`
	}
	if json.Unmarshal(text, &failure) != nil || failure.Error.Message == "" {
		failure.Error.Message = fmt.Sprintf("status %d: %.200s", resp.StatusCode, text)
	}
	if resp.StatusCode >= http.StatusInternalServerError || resp.StatusCode == http.StatusTooManyRequests {
		return response, errors.New(failure.Error.Message)
	}
	return response, fmt.Errorf("%w: %s", errJoinRefused, failure.Error.Message)
}

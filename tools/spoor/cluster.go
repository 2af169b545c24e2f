package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"time"

	"spoor/cluster/datadir"
	"spoor/tools/internal/client"
	"spoor/tools/internal/render"
)

// ClusterCmd groups the cluster commands.
type ClusterCmd struct {
	Status   statusCmd        `cmd:"" help:"Show the nodes, the leader and replication lag."`
	Watch    watchCmd         `cmd:"" help:"Show the cluster status live."`
	Token    tokenCmd         `cmd:"" help:"Create a token that lets one node join."`
	Certs    certsCmd         `cmd:"" help:"Create or renew the certificates of nodes."`
	Transfer transferCmd      `cmd:"" help:"Transfer leadership to another node."`
	Promote  promoteCmd       `cmd:"" help:"Make a node a voter once it has caught up."`
	Demote   demoteCmd        `cmd:"" help:"Make a voter a learner. It keeps replicating."`
	Remove   removeCmd        `cmd:"" help:"Remove a node from the cluster permanently."`
	Verify   clusterVerifyCmd `cmd:"" help:"Check that all replicas hold the same data."`
	Recover  recoverCmd       `cmd:"" help:"Start a new cluster from one node after the majority was lost for good."`
}

// Help implements kong.HelpProvider.
func (ClusterCmd) Help() string {
	return `Send these commands to any node (--server); changes are forwarded to the leader. To add a node, start it with --join.

Examples:

    spoor serve --data ./d1 --node-id n1 --listen 127.0.0.1:7480 --raft 127.0.0.1:7490
    spoor serve --data ./d2 --node-id n2 --listen 127.0.0.1:7481 --raft 127.0.0.1:7491 --join http://127.0.0.1:7480
    spoor cluster status
    spoor cluster watch
    spoor cluster transfer n2`
}

// clusterMember is a member in the response of GET /api/cluster.
type clusterMember struct {
	ID      string
	Address string
	HTTP    string
	Voter   bool
	State   string
	Applied uint64 `json:"applied_index"`
	Lag     uint64
	Silent  *float64 `json:"silent_seconds"`
	Version string
}

type status struct {
	Cluster, Leader string
	Term            uint64
	CommandVersion  uint32 `json:"command_version"`
	Nodes           []clusterMember
}

// drawCluster prints the cluster status as a table.
func drawCluster(env *environment, s *status) error {
	env.printf("Cluster %s: leader %s, term %d.\n\n", render.Printable(s.Cluster), render.Printable(cmp.Or(s.Leader, "nobody")), s.Term)
	rows := [][]string{{"NODE", "STATE", "VOTE", "APPLIED", "LAG", "LAST SEEN", "HTTP", "RAFT", "VERSION"}}
	for _, n := range s.Nodes {
		vote, heard := "no", "never"
		if n.Voter {
			vote = "yes"
		}
		switch {
		case n.State == "leader":
			heard = "-"
		case n.State == "unknown":
			heard = "?"
		case n.Silent != nil:
			heard = strconv.FormatFloat(*n.Silent, 'f', 1, 64) + "s ago"
		}
		rows = append(rows, []string{n.ID, n.State, vote, render.Count(int64(n.Applied)), render.Count(int64(n.Lag)), heard, n.HTTP, n.Address, n.Version})
	}
	return env.table(rows)
}

type statusCmd struct {
	jsonFlag
}

// Help implements kong.HelpProvider.
func (statusCmd) Help() string {
	return examples("LAG is the number of log entries that the leader has applied and the node has not. A learner replicates but does not vote. A stalled node responds but receives no entries. An unreachable node does not respond. The exit code is 1 if there is no leader or a node is stalled or unreachable.",
		"spoor cluster status", "spoor cluster status --json --server http://db2:7480 --key $READ_KEY")
}

// errUnhealthy sets the exit code; the table shows the reason.
var errUnhealthy = errors.New("the cluster is unhealthy; see the table above")

// Run implements the command.
func (x *statusCmd) Run(ctx context.Context, env *environment) error {
	var s withJSON[status]
	if err := env.call(ctx, client.Request{Path: "/api/cluster"}, &s); err != nil {
		return err
	}
	if err := x.print(env, s.JSON, func() error { return drawCluster(env, &s.Value) }); err != nil {
		return err
	}
	unhealthy := s.Value.Leader == ""
	for _, n := range s.Value.Nodes {
		unhealthy = unhealthy || n.State == "stalled" || n.State == "unreachable"
	}
	if unhealthy {
		return errUnhealthy
	}
	return nil
}

type tokenCmd struct {
	For time.Duration `help:"How long the token is valid." default:"1h" placeholder:"TIME"`
	jsonFlag
}

// Help implements kong.HelpProvider.
func (tokenCmd) Help() string {
	return examples("Prints the token to standard output. One node can use it once, through any member. The server stores only its SHA-256 hash.",
		"spoor cluster token --key $ADMIN_KEY",
		"SPOOR_SERVE_JOIN_TOKEN=$(spoor cluster token --server https://db1 --key $ADMIN_KEY) spoor serve ... --join https://db1")
}

// Run implements the command.
func (x *tokenCmd) Run(ctx context.Context, env *environment) error {
	var t struct{ Token string }
	body := map[string]int{"seconds": int(x.For / time.Second)}
	if done, err := x.ask(ctx, env, client.Request{Method: http.MethodPost, Path: "/api/cluster/token", Body: body}, &t); done {
		return err
	}
	return env.printf("%s\n", t.Token)
}

type transferCmd struct {
	To string `arg:"" optional:"" help:"New leader; by default the most up-to-date node." placeholder:"NODE"`
	jsonFlag
}

// Help implements kong.HelpProvider.
func (transferCmd) Help() string {
	return examples("Writes pause for a moment; nothing is lost. A leader that shuts down transfers leadership by itself.", "spoor cluster transfer", "spoor cluster transfer n2")
}

// Run implements the command.
func (x *transferCmd) Run(ctx context.Context, env *environment) error {
	request := client.Request{Method: http.MethodPost, Path: "/api/cluster/transfer", Body: map[string]string{"to": x.To}}
	return x.do(ctx, env, request, "Leadership transferred.")
}

func nodePath(id, what string) string { return "/api/cluster/nodes/" + url.PathEscape(id) + what }

type promoteCmd struct {
	Node string `arg:"" help:"Name of the node." placeholder:"NODE"`
	jsonFlag
}

// Help implements kong.HelpProvider.
func (promoteCmd) Help() string {
	return examples("Nodes that join become voters by themselves. Use this for nodes that were started with --learner or demoted.", "spoor cluster promote n3")
}

// Run implements the command.
func (x *promoteCmd) Run(ctx context.Context, env *environment) error {
	var v struct{ Voter bool }
	if done, err := x.ask(ctx, env, client.Request{Method: http.MethodPost, Path: nodePath(x.Node, "/promote")}, &v); done {
		return err
	}
	text := x.Node + " has a vote."
	if !v.Voter {
		text = x.Node + " becomes a voter as soon as it has caught up."
	}
	return env.printf("%s\n", text)
}

type demoteCmd struct {
	Node string `arg:"" help:"Name of the node." placeholder:"NODE"`
	jsonFlag
}

// Help implements kong.HelpProvider.
func (demoteCmd) Help() string {
	return examples("A learner never slows down writes and does not vote. It still answers queries.",
		"spoor cluster demote n3")
}

// Run implements the command.
func (x *demoteCmd) Run(ctx context.Context, env *environment) error {
	return x.do(ctx, env, client.Request{Method: http.MethodPost, Path: nodePath(x.Node, "/demote")}, x.Node+" is now a learner.")
}

type removeCmd struct {
	Node  string `arg:"" help:"Name of the node." placeholder:"NODE"`
	Force bool   `help:"Remove it even if the remaining nodes could lose their majority."`
	jsonFlag
}

// Help implements kong.HelpProvider.
func (removeCmd) Help() string {
	return examples("Removes a node that you retire, or whose disk is lost. A node that lost its disk must not rejoin under its old name: start a replacement with an empty directory, a new --node-id and --join. Stop the removed node.",
		"spoor cluster remove n3", "spoor serve --data ./d4 --node-id n4 --raft 127.0.0.1:7494 --listen 127.0.0.1:7484 --join http://127.0.0.1:7480")
}

// Run implements the command.
func (x *removeCmd) Run(ctx context.Context, env *environment) error {
	request := client.Request{Method: http.MethodDelete, Path: nodePath(x.Node, "")}
	if x.Force {
		request.Args = url.Values{"force": {"1"}}
	}
	return x.do(ctx, env, request, x.Node+" is removed. Stop it; its name cannot be used again.")
}

type recoverCmd struct {
	Data   string `help:"Data directory of the node. The node must be stopped." required:"" type:"path" placeholder:"DIR"`
	NodeID string `help:"Name of the node." default:"n1" placeholder:"NAME"`
	Yes    bool   `help:"Do not ask for confirmation."`
	JSON   bool   `help:"Print the result as JSON." name:"json"`

	encryptionFlags `embed:""`
}

// Help implements kong.HelpProvider.
func (recoverCmd) Help() string {
	return examples(`Use this only if more than half of the voters are lost for good. With a majority left the cluster keeps working: use spoor cluster remove. The node starts a new cluster with everything in its own log; entries that only lost nodes had are lost. Choose the node with the highest APPLIED in its last status. The new cluster rejects nodes of the old one: let them join with empty directories and new names. The old log is kept next to the new one.`,
		"spoor cluster recover --data ./d2 --node-id n2",
		"spoor serve --data ./d2 --node-id n2 --listen 127.0.0.1:7481 --raft 127.0.0.1:7491")
}

// Run implements the command.
func (x *recoverCmd) Run(ctx context.Context, env *environment) error {
	if !x.Yes {
		env.printf(`This starts a new cluster from node %s, using %s.
Events that other nodes acknowledged and this node never received are LOST. Nodes of the old cluster cannot rejoin.
Continue only if more than half of them are gone for good. Type the name of the node to continue: `, x.NodeID,
			x.Data)
		answer, err := readAnswer(env.Stdin)
		if err != nil {
			return err
		}
		if answer != x.NodeID {
			return errors.New("the name does not match; nothing was changed")
		}
	}
	failed := func(err error) {
		_, _ = fmt.Fprintln(os.Stderr, "spoor: disk failure; run the command again:", err)
		os.Exit(1)
	}
	projects, err := datadir.Projects(x.Data)
	if err != nil {
		return err
	}
	var r *datadir.Recovered
	for _, dir := range append(projects, x.Data) { // the default project last: it says whether all is done
		fsys, err := x.open(ctx, dir)
		if err != nil {
			return err
		}
		if r, err = datadir.Recover(ctx, datadir.RecoverOptions{FS: fsys, Dir: dir, NodeID: x.NodeID, OnFatal: failed}); err != nil {
			return err
		}
	}
	if x.JSON {
		return json.NewEncoder(env.Stdout).Encode(r)
	}
	return env.printf("Node %s is now a cluster of its own, up to log entry %d (%s entries came from its log only).\n", x.NodeID, r.Index, render.Count(int64(r.Applied)))
}

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"spoor/cluster/replicacheck"
	"spoor/tools/internal/client"
	"spoor/tools/internal/render"
)

type clusterVerifyCmd struct {
	All bool `help:"Print all partitions, not only those that differ."`
	jsonFlag
}

// Help implements kong.HelpProvider.
func (clusterVerifyCmd) Help() string {
	return examples("Compares checksums of all replicas by day of events, and for persons, traits, documents and dead letters. Each node reads its data from disk, using at most a quarter of a core. A node that differs from the majority or cannot read its files is rebuilt from a healthy node, unless its server was started with --no-repair. The leader runs the same check every six hours (spoor serve --verify-every).\n\nThe exit code is 0 if all nodes responded and hold the same data, otherwise 1.",
		"spoor cluster verify", "spoor cluster verify --all", "spoor cluster verify --json | jq .nodes")
}

// verifyPause is the time between two requests for the result.
const verifyPause = 500 * time.Millisecond

var errUnequal = errors.New("the replicas differ, or not all were checked; see above")

// Run implements the command.
func (x *clusterVerifyCmd) Run(ctx context.Context, env *environment) error {
	request := client.Request{Method: http.MethodPost, Path: "/api/cluster/verify"}
	var response withJSON[replicacheck.Report]
	if err := env.call(ctx, request, &response); err != nil {
		return err
	}
	r := &response.Value
	before := uint64(0)
	if r.Running && r.Last != nil {
		before = r.Last.Index
	}
	request.Args = url.Values{"begin": {"0"}}
	for r.Running {
		if err := client.Wait(ctx, verifyPause); err != nil {
			return err
		}
		*r = replicacheck.Report{}
		if err := env.call(ctx, request, &response); err != nil {
			return err
		}
	}
	if r.Error != "" {
		return fmt.Errorf("check replicas: %s", r.Error)
	}
	if r.Last == nil || r.Last.Index == before {
		return errors.New("the check was interrupted, for example by a new leader; try again")
	}
	err := x.print(env, response.JSON, func() error { return drawVerdict(env, r.Last, x.All) })
	if err == nil && !r.Last.Equal {
		return errUnequal
	}
	return err
}

// drawVerdict prints the result of a check.
func drawVerdict(env *environment, v *replicacheck.Verdict, all bool) error {
	var ids []string
	nodes := [][]string{{"NODE", "STATE", "REMARK"}}
	for _, n := range v.Nodes {
		ids = append(ids, n.ID)
		remark := n.Error
		if n.Repair != "" {
			remark = strings.TrimPrefix(remark+"; "+n.Repair, "; ")
		}
		nodes = append(nodes, []string{n.ID, n.State, remark})
	}
	equal, events := 0, int64(0)
	var partitions [][]string
	for _, p := range v.Partitions {
		events += p.Events
		if p.Equal {
			equal++
		}
		if !p.Equal || all {
			partitions = append(partitions, []string{p.Name, render.Count(p.Events) + " events", sums(&p, ids)})
		}
	}
	if err := errors.Join(env.table(nodes), env.table(partitions)); err != nil {
		return err
	}
	return env.printf("%d of %d partitions match, %s events, at log entry %d.\n", equal, len(v.Partitions), render.Count(events), v.Index)
}

// sums lists the checksum of each node.
func sums(p *replicacheck.Partition, ids []string) string {
	if p.Equal {
		return "equal"
	}
	var out []string
	for _, id := range slices.Sorted(slices.Values(ids)) {
		h := cmp.Or(p.Hashes[id], "none")
		out = append(out, render.Printable(id)+" "+render.Printable(h[:min(len(h), 8)]))
	}
	return "UNEQUAL: " + strings.Join(out, ", ")
}

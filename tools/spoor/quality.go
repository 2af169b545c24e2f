package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"spoor/tools/internal/client"
)

// QualityCmd shows data quality.
type QualityCmd struct {
	Event  string `help:"Only this event." placeholder:"NAME"`
	Source string `help:"Only this source." placeholder:"NAME"`
	Hours  int    `help:"Number of hours to show, at most 48." default:"24" placeholder:"N"`
	JSON   bool   `name:"json" help:"Print all values as JSON, by hour."`
}

// Run implements the command.
func (x *QualityCmd) Run(ctx context.Context, env *environment) error {
	args := nonEmpty(map[string]string{"hours": fmt.Sprint(x.Hours), "event": x.Event, "source": x.Source})
	if x.JSON {
		args.Set("points", "1")
	}
	var r struct {
		Series []struct {
			Event, Source                                                      string
			Received, Duplicates, Future, Violating, Missing, Unknown, Refused uint64
			Late                                                               map[string]uint64
		}
		Sources []struct{ Source, Latest, Watermark string }

		Quotas []struct {
			Source, Quota         string
			Used, Limit, Rejected int64
			Examples              []string
		}
		SharedUsers []struct {
			UserID  string
			Devices int
		}
	}
	if done, err := (jsonFlag{x.JSON}).ask(ctx, env, client.Request{Path: "/api/quality", Args: args}, &r); done {
		return err
	}
	rows := [][]string{{
		"EVENT", "SOURCE", "RECEIVED", "DUPLICATES", "LATE >1H", "FUTURE", "VIOLATING", "MISSING",
		"UNKNOWN", "REJECTED",
	}}
	for _, s := range r.Series {
		late := s.Late["1d"] + s.Late["7d"] + s.Late["30d"] + s.Late["older"]
		row := []string{s.Event, s.Source}
		for _, n := range []uint64{
			s.Received, s.Duplicates, late, s.Future, s.Violating, s.Missing, s.Unknown,
			s.Refused,
		} {
			row = append(row, fmt.Sprint(n))
		}
		rows = append(rows, row)
	}
	if err := env.table(rows); err != nil {
		return err
	}
	for _, s := range r.Sources {
		name := cmp.Or(s.Source, "(no source)")
		env.printf("%s: last event received %s, 99 %% complete up to %s\n", name, s.Latest,
			cmp.Or(s.Watermark, "unknown"))
	}
	for _, q := range r.Quotas {
		remedy := "then run spoor dlq replay --reason quota_exceeded"
		if strings.HasPrefix(q.Quota, "trait") {
			remedy = "or run spoor person delete-traits"
		}
		env.printf("%s has used %d of its %d %s, with %d rejected, such as %q. Send IDs as values instead of names, or raise quotas.%s in the policy, %s\n",
			cmp.Or(q.Source, "(no source)"), q.Used, q.Limit, q.Quota, q.Rejected, q.Examples, q.Quota, remedy)
	}
	for _, user := range r.SharedUsers {
		env.printf("userId %q has %d devices and links no more. If it is a shared account, add it to sharedAccounts in the policy. If it identifies nobody: spoor person unlink %q\n",
			user.UserID, user.Devices, user.UserID)
	}
	return nil
}

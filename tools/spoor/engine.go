package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"spoor/server/archive/engines"
	"spoor/tools/internal/client"
	"spoor/tools/internal/render"
)

type engineCmd struct {
	Name      string `arg:"" optional:"" help:"duckdb or clickhouse, or spoor to answer all queries on the server again."`
	OlderThan string `help:"Send queries whose time range begins earlier than this: 90d." placeholder:"TIME"`
	MoreThan  int64  `help:"Send queries that read more events than this." placeholder:"EVENTS"`
}

// Help implements kong.HelpProvider.
func (engineCmd) Help() string {
	return examples("The engine runs beside the server, and reads the Parquet archive and the newest events. If its numbers could differ, or it fails, the server answers. See docs/guides/archive.md.",
		"spoor engine",
		"spoor engine duckdb --older-than 90d",
		"spoor engine spoor")
}

// Run implements the command.
func (x *engineCmd) Run(ctx context.Context, env *environment) (err error) {
	s := engines.Setting{Engine: x.Name, MoreThanEvents: x.MoreThan}
	if x.OlderThan != "" {
		if s.OlderThanDays, err = daysOf(x.OlderThan); err != nil {
			return usageError{fmt.Errorf("--older-than: %w", err)}
		}
	}
	request := client.Request{Path: "/api/query/engine"}
	if s != (engines.Setting{}) {
		if s.Engine == "" {
			return usageError{errors.New("name the engine, as in: spoor engine duckdb --older-than 90d")}
		}
		request.Method = http.MethodPut
		request.Body = s
	}
	if err := env.call(ctx, request, &s); err != nil {
		return err
	}
	return env.printf("%s\n", describeEngine(s))
}

func describeEngine(s engines.Setting) string {
	if s.Engine == engines.Native {
		return "Spoor answers all queries."
	}
	var limits []string
	if s.OlderThanDays > 0 {
		limits = append(limits, fmt.Sprintf("go back more than %dd", s.OlderThanDays))
	}
	if s.MoreThanEvents > 0 {
		limits = append(limits, "read more than "+render.Count(s.MoreThanEvents)+" events")
	}
	return fmt.Sprintf("Queries go to %s if they %s.", s.Engine, strings.Join(limits, " or "))
}

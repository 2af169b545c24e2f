package main

import (
	"context"
	"io"
	"net/http"
	"strings"
	"time"

	"spoor/tools/internal/client"
	"spoor/tools/internal/render"
)

// await sends a request that may take long, and says how long it took.
func (f jsonFlag) await(ctx context.Context, env *environment, path, done string) error {
	c, err := env.connect(1, -1)
	if err != nil {
		return err
	}
	defer c.Close()
	begin := time.Now()
	body, err := c.Open(ctx, client.Request{Method: http.MethodPost, Path: path})
	if err != nil {
		return err
	}
	defer body.Close()
	answer, err := io.ReadAll(body)
	if err != nil {
		return err
	}
	if f.JSON {
		return env.printf("%s\n", strings.TrimSpace(string(answer)))
	}
	return env.printf("%s in %s\n", done, render.Duration(time.Since(begin).Seconds()))
}

type flushCmd struct {
	jsonFlag
}

// Help implements kong.HelpProvider.
func (flushCmd) Help() string {
	return examples("Events are durable in the log before they are acknowledged. A flush shortens the log, so the next start is faster.",
		"spoor flush", "spoor flush --server http://db1:7480 --key $ADMIN_KEY")
}

// Run implements the command.
func (c *flushCmd) Run(ctx context.Context, env *environment) error {
	return c.await(ctx, env, "/api/admin/flush", "Flushed")
}

type compactCmd struct {
	jsonFlag
}

// Help implements kong.HelpProvider.
func (compactCmd) Help() string {
	return examples("The server merges files by itself when it is idle. This merges all of them now and waits, which can take minutes. It is safe to press Ctrl-C.",
		"spoor compact", "spoor compact --json --server http://db1:7480 --key $ADMIN_KEY")
}

// Run implements the command.
func (c *compactCmd) Run(ctx context.Context, env *environment) error {
	return c.await(ctx, env, "/api/admin/compact", "Compacted")
}

// operate starts a long operation on the server, reports its progress and decodes its result.
func operate(ctx context.Context, env *environment, path string, call any, told func(done, total int64), result any) error {
	c, err := env.connect(1, -1)
	if err != nil {
		return err
	}
	defer c.Close()
	return c.Operate(ctx, path, call, told, result)
}

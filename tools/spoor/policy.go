package main

import (
	"context"
	"net/http"

	"spoor/tools/internal/client"
)

// PolicyCmd groups the policy commands.
type PolicyCmd struct {
	Show policyShow `cmd:"" help:"Show the current policy."`
	Put  policyPut  `cmd:"" help:"Replace the policy. Settings that the file leaves out get their default."`
}

type policyShow struct{}

// Run implements the command.
func (*policyShow) Run(ctx context.Context, env *environment) error {
	return env.showResponse(ctx, client.Request{Path: "/api/policy"})
}

type policyPut struct {
	File string `arg:"" help:"JSON file; - is standard input."`
}

// Run implements the command.
func (x *policyPut) Run(ctx context.Context, env *environment) error {
	body, err := env.readFile(x.File)
	if err != nil {
		return err
	}
	return env.showResponse(ctx, client.Request{Method: http.MethodPut, Path: "/api/policy", Body: body})
}

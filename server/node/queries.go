package node

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"spoor/engine/query"
	"spoor/engine/query/parser"
	"spoor/server"
)

// Query implements server.Queries.
func (b *Backend) Query(ctx context.Context, text string, opt server.QueryOptions) ([]byte, error) {
	q, err := parser.Parse(text)
	if err != nil {
		return nil, queryFailure(err)
	}
	run := b.query.Run
	if b.router != nil {
		run = b.router.Run
	}
	var result any
	if opt.Explain {
		result, err = b.query.Explain(ctx, q)
	} else {
		result, err = run(ctx, q, query.Options{NoCache: opt.NoCache, ID: opt.ID, LeastPersons: opt.LeastPersons})
	}
	if err != nil {
		return nil, b.readFailure(err)
	}
	// Results are defined for encoding/json, see package api.
	var out bytes.Buffer
	enc := json.NewEncoder(&out)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(result); err != nil {
		return nil, fmt.Errorf("encode the result of a %s query: %w", q.Kind, err)
	}
	return out.Bytes(), nil
}

// Persons implements server.Queries.
func (b *Backend) Persons(ctx context.Context, text string, at query.ResultCell) (*query.UsersResult, error) {
	q, err := parser.Parse(text)
	if err != nil {
		return nil, queryFailure(err)
	}
	persons, err := b.query.Persons(ctx, q, at)
	if err != nil {
		return nil, b.readFailure(err)
	}
	return persons, nil
}

// Running implements server.Queries.
func (b *Backend) Running() []query.Running {
	running := append(b.query.Running(), b.sql.Running()...)
	slices.SortStableFunc(running, func(a, b query.Running) int { return cmp.Compare(b.ElapsedMS, a.ElapsedMS) })
	return running
}

// CheckQuery implements server.QueryEditor.
func (b *Backend) CheckQuery(text string) (kind string, err error) {
	q, err := parser.Parse(text)
	if err != nil {
		return "", queryFailure(err)
	}
	return q.Kind.String(), nil
}

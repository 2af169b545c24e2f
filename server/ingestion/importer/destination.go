package importer

import "context"

// Destination stores events: a server over HTTP, or the server that runs the import.
type Destination interface {
	// NewSender returns a Sender for one of the connections of an import.
	NewSender() (Sender, error)
	// Retries returns the number of retried batches.
	Retries() int64
}

// Sender stores batches, one after the other.
type Sender interface {
	// Send returns when each event, one a line, is stored or refused. It does not keep the lines.
	Send(ctx context.Context, lines [][]byte) (Stored, error)
}

// Stored counts what happened to the events of a batch.
type Stored struct {
	Accepted   int64
	Duplicates int64
	Refused    []Refused
}

// Refused is an event that the server rejected.
type Refused struct {
	Index   int // in the batch
	EventID string
	Code    string
	Message string
}

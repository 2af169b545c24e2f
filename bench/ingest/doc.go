// Package ingest benchmarks ingestion into a whole server: throughput over HTTP, CPU, memory, disk
// usage after compaction, and startup time.
//
// Up to MaxFileEvents events are written to a file first. The sender uses sendfile(2) on ranges of it, so that the
// load generator leaves most of the machine to the server. Its own CPU time is reported too.
package ingest

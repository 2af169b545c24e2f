package engine

import (
	"context"
	"maps"
	"slices"

	"spoor/segment"
)

// A node that receives a state passes the sender's offloaded segments on to object storage one by one, so that it needs no disk
// for all of them. It cannot share the sender's objects: each node rewrites and removes its own, and encrypts them with its own key.

// Offloads reports whether a file of a snapshot should go through OffloadReceived, and whether it already has.
func (db *DB) Offloads(f SnapshotFile) (wanted, done bool) {
	wanted = f.Offloaded && db.cold.Has()
	return wanted, wanted && db.receivedAs(f.SHA256) != ""
}

// OffloadReceived verifies and uploads a segment of a snapshot. Afterwards Stage does not need the local copy, until
// ForgetReceived or a restart.
func (db *DB) OffloadReceived(ctx context.Context, f SnapshotFile, local string) error {
	h, err := db.fs.Open(local)
	if err != nil {
		return err
	}
	defer func() { _ = h.Close() }()
	r, err := segment.Open(h, f.Bytes, f.Name, nil)
	if err == nil {
		_, err = r.Verify(ctx)
	}
	if err != nil {
		return err
	}
	end, err := db.beginRound(ctx)
	if err != nil {
		return err
	}
	defer end()
	meta, err := db.upload(ctx, h, r, f.SHA256)
	if err != nil {
		return err
	}
	db.offloading.mu.Lock()
	defer db.offloading.mu.Unlock()
	db.offloading.received[f.SHA256] = meta.Name
	return nil
}

// ForgetReceived gives up what OffloadReceived has uploaded and no Swap has used.
func (db *DB) ForgetReceived() {
	db.offloading.mu.Lock()
	defer db.offloading.mu.Unlock()
	for sum, name := range db.offloading.received {
		meta := fileMeta{Name: name, Cold: sum}
		_ = db.fs.Remove(db.pathOf(meta.local())) // the next start removes leftovers
		db.offloading.abandoned.Store(true)
	}
	clear(db.offloading.received)
}

// adoptReceived is called when the manifest names files.
func (db *DB) adoptReceived(files []*file) {
	db.offloading.mu.Lock()
	defer db.offloading.mu.Unlock()
	for _, f := range files {
		delete(db.offloading.received, f.meta.Cold)
	}
}

func (db *DB) receivedAs(sum string) (name string) {
	db.offloading.mu.Lock()
	defer db.offloading.mu.Unlock()
	return db.offloading.received[sum]
}

func (db *DB) receivedNames() []string {
	db.offloading.mu.Lock()
	defer db.offloading.mu.Unlock()
	return slices.Collect(maps.Values(db.offloading.received))
}

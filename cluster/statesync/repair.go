package statesync

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"spoor/engine"
)

// A node that knows of damage keeps its intact segments, and downloads only what they lack; see engine.Salvage. Whenever that does
// not provably give the sender's state, it fetches the whole one. So does a node that differs from the others for an unknown reason.

// errUnrepairable is wrapped if it takes a whole state. After other errors, such as a lost connection, the repair can continue.
var errUnrepairable = errors.New("cannot keep the intact segments")

// salvage returns the intact segments of this node, or nil if it needs a whole state.
func (p *Puller) salvage(ctx context.Context) *engine.Salvage {
	_, err := p.opts.FS.Stat(p.opts.Damaged)
	isAside := p.opts.Damaged != "" && err == nil
	var salvage *engine.Salvage
	switch {
	case p.unrepairable.Load():
		return nil
	case isAside:
		salvage, err = p.db.SalvageFrom(ctx, p.opts.Damaged)
	case p.db.Damage() != nil:
		salvage, err = p.db.Salvage(ctx)
	default:
		return nil
	}
	if err != nil && ctx.Err() == nil {
		p.opts.Logger.Warn("fetching a whole state", "reason", fmt.Errorf("%w: %w", errUnrepairable, err))
	}
	return salvage
}

// repair completes a salvage with files of a snapshot. moved is the number of bytes received.
func (p *Puller) repair(ctx context.Context, src Source, manifest []byte, salvage *engine.Salvage) (staged *engine.Staged, moved int64, err error) {
	digester, ok := src.(Digester)
	if !ok {
		return nil, 0, errUnrepairable
	}
	files, err := salvage.Needs(manifest)
	if err != nil {
		return nil, 0, fmt.Errorf("%w: %w", errUnrepairable, err)
	}
	digest, err := digester.Digest(ctx)
	if err != nil {
		return nil, 0, fmt.Errorf("%w: request digest: %w", errUnrepairable, err)
	}
	if moved, err = p.download(ctx, src, files); err != nil {
		return nil, 0, err
	}
	defer keepLease(ctx, digester)()
	if staged, err = p.db.StageRepair(ctx, manifest, p.opts.Dir, salvage, digest); err != nil {
		return nil, 0, fmt.Errorf("%w: %w", errUnrepairable, err)
	}
	return staged, moved, nil
}

// keepLease uses a lease now and then until stop is called. Without it, the sender could truncate the log after the snapshot
// while this node reads its events.
func keepLease(ctx context.Context, src Digester) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		tick := time.NewTicker(DefaultLeaseIdle / 4)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				_, _ = src.Digest(ctx) // the repair itself no longer needs the sender
			case <-ctx.Done():
				return
			}
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}

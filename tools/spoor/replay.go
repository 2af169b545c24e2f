package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"golang.org/x/time/rate"

	"spoor/engine/objstore"
	"spoor/engine/person"
	"spoor/server/archive"
	"spoor/server/archive/parquet"
	"spoor/server/core/api"
	"spoor/tools/internal/client"
	"spoor/tools/internal/render"
)

// API paths that accept replayed data.
const (
	eventsPath  = "/api/admin/replay"
	personsPath = "/api/admin/replay/persons"
)

const (
	// Maximum lines and bytes of a request.
	batchLines = 2000
	batchBytes = 4 << 20
	// MaxConnections is the maximum of replayConfig.Connections.
	MaxConnections = 64
	// maxRejects is the number of rejected events that are listed; all are counted.
	maxRejects = 10
)

// replayConfig says what to replay and how.
type replayConfig struct {
	From, To string // days, To exclusive; no limit if empty
	// AsSent bypasses schemas and redaction. Otherwise the current rules apply.
	AsSent bool
	// Rebuild also restores schemas, settings and keys. It needs AsSent.
	Rebuild     bool
	Connections int
	PerSecond   int    // maximum rate; 0 means no limit
	Resume      string // file that records progress; none if empty
	Temp        string // directory for temporary files
	Job         string // id in the server's list of jobs
	Keys        *archive.Keys
	// OpenProject opens the archive of another project, for Rebuild.
	OpenProject func(name string) (objstore.Store, error)
}

// replaySummary is the result of a replay.
type replaySummary struct {
	Days       int      `json:"days"`
	Files      int      `json:"files"`
	Skipped    int      `json:"skipped"` // files that an earlier run completed
	Persons    int64    `json:"persons"` // rows of the identity graph
	Rules      int64    `json:"rules"`   // new settings
	Events     int64    `json:"events"`
	Accepted   int64    `json:"accepted"`
	Duplicates int64    `json:"duplicates"`
	Rejected   int64    `json:"rejected"`
	Seconds    float64  `json:"seconds"`
	Rejects    []string `json:"rejects"` // the first ones
	// With Rebuild:
	LostRules int64    `json:"lostRules,omitempty"` // settings that the server has rejected
	Projects  []string `json:"projects,omitempty"`  // besides the default one; their numbers are included
	Notices   []string `json:"notices,omitempty"`   // what the archive does not have
}

// archiveReplay restores a store from its Parquet archive: the identity graph first, so that every
// event finds its person, then events day by day. It can be repeated: stored events count as
// duplicates.
type archiveReplay struct {
	config      replayConfig
	store       objstore.Store
	client      *client.Client
	limit       *rate.Limiter
	done, total atomic.Int64

	mu  sync.Mutex
	sum replaySummary
}

// newReplay prepares a replay into the client's server.
func newReplay(store objstore.Store, c *client.Client, config replayConfig) *archiveReplay {
	r := &archiveReplay{config: config, store: store, client: c, sum: replaySummary{Rejects: []string{}}}
	if config.PerSecond > 0 {
		r.limit = rate.NewLimiter(rate.Limit(config.PerSecond), max(config.PerSecond, batchLines))
	}
	return r
}

// Progress returns numbers of events. It is safe for concurrent use.
func (r *archiveReplay) Progress() (done, total int64) { return r.done.Load(), r.total.Load() }

// Run returns when everything is acknowledged, or at the first error. The summary is valid in both
// cases.
func (r *archiveReplay) Run(ctx context.Context) (replaySummary, error) {
	begin := time.Now()
	working, done := r.reporting(ctx)
	err := r.run(working)
	if err != nil && errors.Is(context.Cause(working), ErrCanceled) {
		err = ErrCanceled
	}
	done(err)
	r.sum.Seconds = time.Since(begin).Seconds()
	return r.sum, err
}

func (r *archiveReplay) run(ctx context.Context) error {
	done, err := readResume(r.config.Resume)
	if err != nil {
		return err
	}
	all, err := archive.Days(ctx, r.store)
	if err != nil {
		return err
	}
	days := slices.DeleteFunc(all, func(d archive.Day) bool {
		return r.config.From != "" && d.Date < r.config.From || r.config.To != "" && d.Date >= r.config.To
	})
	persons, err := archive.ReadPersons(ctx, r.store)
	if err != nil {
		return err
	}
	if len(days) == 0 && persons == nil && !r.config.Rebuild {
		return fmt.Errorf("no archive in %s, or it has no days in this range", r.store)
	}
	for i := range days {
		r.total.Add(days[i].Rows)
		for j := range days[i].Files {
			if err := r.config.Keys.Check(days[i].Files[j].Encryption); err != nil {
				return err
			}
		}
	}
	rules, err := archive.ReadGovernance(ctx, r.store)
	if err != nil {
		return err
	}
	if rules == nil && r.config.Rebuild {
		return fmt.Errorf("%s has no settings to restore, because an older version wrote it; start its server with this version once, or omit --rebuild", r.store)
	}
	if rules != nil && r.config.AsSent {
		if err := r.before(ctx, rules, done); err != nil {
			return err
		}
	}
	if persons != nil && !done[persons.Key] {
		if err := r.persons(ctx, persons); err != nil {
			return fmt.Errorf("replay identity graph: %w", err)
		}
		if err := remember(r.config.Resume, persons.Key); err != nil {
			return err
		}
	}
	for i := range days {
		for j := range days[i].Files {
			f := &days[i].Files[j]
			if done[f.Key] {
				r.sum.Skipped++
				r.done.Add(f.Rows)
				continue
			}
			if err := r.file(ctx, f); err != nil {
				return fmt.Errorf("replay %s: %w", f.Key, err)
			}
			r.sum.Files++
			if err := remember(r.config.Resume, f.Key); err != nil {
				return err
			}
		}
		r.sum.Days++
	}
	if rules != nil && r.config.AsSent {
		return r.behind(ctx, rules, done)
	}
	return nil
}

// fetched downloads a file of the archive, checks its checksum and reads it.
func (r *archiveReplay) fetched(ctx context.Context, key string, size int64, sum string,
	read func(*os.File) error,
) error {
	f, err := os.CreateTemp(r.config.Temp, "spoor-replay-*")
	if err != nil {
		return err
	}
	defer func() {
		_ = f.Close()
		_ = os.Remove(f.Name())
	}()
	if err := archive.Fetch(ctx, r.store, key, size, sum, f); err != nil {
		return err
	}
	return read(f)
}

func (r *archiveReplay) persons(ctx context.Context, p *archive.Persons) error {
	return r.fetched(ctx, p.Key, p.Bytes, p.SHA256, func(f *os.File) error {
		// Order matters: the first user linked to an anonymousId keeps it.
		return r.sending(ctx, 1, personsPath, func(add func([]byte) error) error {
			return r.config.Keys.Parquet().EachPerson(f, p.Bytes, func(row *parquet.Person) error {
				line, err := personLine(row)
				if err == nil {
					err = add(line)
				}
				return err
			})
		}, func(in *client.Ingested, _ int) { r.sum.Persons += in.Accepted })
	})
}

func personLine(row *parquet.Person) ([]byte, error) {
	call := struct {
		UserID      *string         `json:"userId,omitempty"`
		AnonymousID *string         `json:"anonymousId,omitempty"`
		Traits      json.RawMessage `json:"traits,omitempty"`
	}{UserID: row.UserID, AnonymousID: row.AnonymousID}
	if row.Traits != nil {
		call.Traits = json.RawMessage(*row.Traits)
	}
	return json.Marshal(call)
}

func (r *archiveReplay) file(ctx context.Context, f *archive.File) error {
	path := "/api/events/batch"
	if r.config.AsSent {
		path = eventsPath
	}
	return r.fetched(ctx, f.Key, f.Bytes, f.SHA256, func(file *os.File) error {
		return r.sending(ctx, r.config.Connections, path, func(add func([]byte) error) error {
			var line []byte
			return r.config.Keys.Parquet().Each(file, f.Bytes, func(e *parquet.Event) error {
				line = append(line[:0], e.JSON...)
				if name, ok := bytes.CutPrefix(e.BelongsTo, []byte(person.AnonymisedPrefix)); ok { // a server takes no event without an id
					line = fmt.Appendf(line[:len(line)-1], `,"anonymousId":%q}`, name)
				}
				if r.config.AsSent {
					line = append(line[:len(line)-1], `,"receivedAt":"`...)
					line = append(time.UnixMicro(e.ReceivedAt).UTC().AppendFormat(line, time.RFC3339Nano), '"')
					if e.Source != nil {
						text, err := json.Marshal(string(e.Source))
						if err != nil {
							return err
						}
						line = append(append(line, `,"source":`...), text...)
					}
					line = append(line, '}')
				}
				return add(line)
			})
		}, func(in *client.Ingested, lines int) {
			r.sum.Events += int64(lines)
			r.sum.Accepted += in.Accepted
			r.sum.Duplicates += in.Duplicates
			r.done.Add(int64(lines))
		})
	})
}

// sending posts the lines that read adds, over several connections, and waits for all responses.
// took is called once for each response, never concurrently.
func (r *archiveReplay) sending(ctx context.Context, connections int, path string,
	read func(add func([]byte) error) error, took func(in *client.Ingested, lines int),
) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	full := make(chan [][]byte)
	var senders sync.WaitGroup
	for range connections {
		senders.Go(func() {
			s, err := r.client.NewSender(client.Zstd)
			if err != nil {
				stop(err)
				return
			}
			s.To(path)
			for lines := range full {
				in, err := s.Send(ctx, lines)
				r.mu.Lock()
				took(&in, len(lines))
				r.rejected(&in, lines)
				r.mu.Unlock()
				if err != nil {
					stop(err)
					return
				}
			}
		})
	}
	var lines [][]byte
	size := 0
	hand := func() error {
		if len(lines) == 0 {
			return nil
		}
		if r.limit != nil && path != personsPath && path != governancePath {
			if err := r.limit.WaitN(ctx, len(lines)); err != nil {
				return context.Cause(ctx)
			}
		}
		select {
		case full <- lines:
			lines, size = nil, 0
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	err := read(func(line []byte) error {
		if len(lines) >= batchLines || size+len(line) > batchBytes {
			if err := hand(); err != nil {
				return err
			}
		}
		lines = append(lines, bytes.Clone(line))
		size += len(line)
		return nil
	})
	if err == nil {
		err = hand()
	}
	close(full)
	senders.Wait()
	return errors.Join(err, context.Cause(ctx))
}

// rejected counts events that were not stored. The caller holds mu.
func (r *archiveReplay) rejected(in *client.Ingested, lines [][]byte) {
	r.sum.Rejected += int64(len(in.Rejected))
	for _, x := range in.Rejected {
		if len(r.sum.Rejects) < maxRejects {
			reject := x.Code + ": " + x.Message
			if x.Code != api.ErrErased.Code { // the data of a deleted person must not end up in a terminal or a log
				reject += fmt.Sprintf(": %.200s", lines[x.Index])
			}
			r.sum.Rejects = append(r.sum.Rejects, reject)
		}
	}
}

// ReplayCmd restores events from a Parquet archive.
type ReplayCmd struct {
	Archive        string `arg:"" help:"The archive: a directory, or s3://BUCKET/PREFIX." name:"place"`
	archivePlace   `embed:""`
	ArchiveKeyFile string `help:"File with the key of the archive, if it is encrypted." type:"path" placeholder:"FILE"`
	From           string `help:"First day, for example 2026-05-01." placeholder:"DATE"`
	To             string `help:"Last day, exclusive." placeholder:"DATE"`
	As             string `help:"How to store events: ${enum}. sent keeps their source and time of receipt and needs an admin key. governed applies the current schemas and redaction rules." enum:"sent,governed" default:"sent"`
	Rebuild        bool   `help:"Also restore all settings, members, API keys, dead letters and the other projects. Use it to recover a lost server."`
	Rate           int    `help:"Maximum events per second." placeholder:"N"`
	Connections    int    `help:"Number of parallel connections." default:"4" placeholder:"N"`
	Resume         string `help:"Record progress in this file, and skip what it lists as done." type:"path" placeholder:"FILE"`
	JSON           bool   `help:"Print the summary as JSON." name:"json"`
}

// Help implements kong.HelpProvider.
func (ReplayCmd) Help() string {
	return `You can stop a replay and run it again: events that are already stored count as duplicates. Users and their ids are restored first, then events day by day. Deleted data is no longer in the archive, and the server will keep rejecting events of deleted users. To let the restored server continue the same archive, start it once with --archive-adopt.

Examples:

    spoor replay /var/backups/archive --rebuild --resume rebuild.done
    spoor replay /var/backups/archive
    spoor replay s3://events/prod --endpoint https://s3.example.com --resume replay.done
    spoor replay s3://events/prod --from 2026-05-01 --to 2026-06-01 --as governed --rate 5000`
}

// Run implements the command.
func (c *ReplayCmd) Run(ctx context.Context, env *environment) error {
	if c.Connections < 1 || c.Connections > MaxConnections {
		return fmt.Errorf("--connections must be 1 to %d, got %d", MaxConnections, c.Connections)
	}
	if err := checkDates(c.From, c.To); err != nil {
		return err
	}
	if c.Rate < 0 {
		return fmt.Errorf("--rate must not be negative, got %d", c.Rate)
	}
	if c.Rebuild && (c.As != "sent" || c.From != "" || c.To != "") {
		return errors.New("--rebuild restores everything as it was; remove --as, --from and --to")
	}
	store, err := c.existing(c.Archive)
	if err != nil {
		return err
	}
	keys, err := readArchiveKeys(c.ArchiveKeyFile)
	if err != nil {
		return err
	}
	to, err := env.connect(c.Connections, 2*time.Minute)
	if err != nil {
		return err
	}
	defer to.Close()
	run := newReplay(store, to, replayConfig{
		From: c.From, To: c.To, AsSent: c.As == "sent", Rebuild: c.Rebuild,
		Connections: c.Connections, PerSecond: c.Rate, Resume: c.Resume, Job: "replay-" + uuid.NewString(), Keys: keys,
		OpenProject: func(name string) (objstore.Store, error) { return c.ofProject(c.Archive, name) },
	})
	stop := env.bar(run.Progress)
	sum, err := run.Run(ctx)
	stop()
	if err == nil && sum.LostRules > 0 {
		err = fmt.Errorf("%s settings were not restored; see what was rejected", render.Count(sum.LostRules))
	}
	if c.JSON {
		if perr := json.NewEncoder(env.Stdout).Encode(sum); perr != nil && err == nil {
			err = perr
		}
		return err
	}
	env.printf("%s events from %s days in %.1f s: %s accepted, %s duplicates, %s rejected; %s user ids\n",
		render.Count(sum.Events), render.Count(int64(sum.Days)), sum.Seconds, render.Count(sum.Accepted),
		render.Count(sum.Duplicates), render.Count(sum.Rejected), render.Count(sum.Persons))
	if c.Rebuild {
		env.printf("%s settings, members, keys and dead letters\n", render.Count(sum.Rules))
	}
	if len(sum.Projects) > 0 {
		env.printf("Including the projects %s\n", strings.Join(sum.Projects, ", "))
	}
	if len(sum.Notices) > 0 {
		env.printf("Needs your attention (only an encrypted archive has secrets):\n")
	}
	for _, text := range sum.Notices {
		env.printf("  %s\n", text)
	}
	for _, why := range sum.Rejects {
		env.printf("  rejected: %s\n", why)
	}
	return err
}

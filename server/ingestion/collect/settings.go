package collect

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-json-experiment/json"

	"spoor/internal/vfs"
	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/core/docstore"
	"spoor/server/core/tasks"
	"spoor/server/ingestion/intake"
)

const (
	// settingsInterval is how soon a change at the server applies here.
	settingsInterval = 2 * time.Second
	settingsTimeout  = 30 * time.Second
	maxSettingsBytes = 256 << 20

	settingsFile = "settings.json"
)

// settings has the keys, schemas and policy of a server. The last ones are on disk, so that a collector starts without the server.
type settings struct {
	fs     vfs.FS
	dir    string
	url    string // of the server
	key    string
	client *http.Client
	log    *slog.Logger
	keys   *auth.Keyring

	current atomic.Pointer[documents] // nil until there are any
	tag     string                    // of the current settings at the server; used by watch only

	mu  sync.Mutex
	err error // of the last attempt
}

// documents are the documents of one state of the server.
type documents struct {
	byKind map[string][]docstore.Document // sorted by name
	index  uint64                         // grows with every state
}

func newSettings(cfg *Config, fsys vfs.FS) (*settings, error) {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	if cfg.Authorities != nil {
		transport.TLSClientConfig = tlsConfig(cfg.Authorities)
	}
	s := &settings{
		fs: fsys, dir: cfg.DataDir, url: strings.TrimRight(cfg.Server, "/"), key: cfg.Key, log: cfg.Logger, keys: cfg.HTTP.Keys,
		client: &http.Client{Transport: transport, Timeout: settingsTimeout},
	}
	text, err := vfs.ReadFile(fsys, filepath.Join(s.dir, settingsFile))
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err == nil {
		err = s.use(text, "")
	}
	if err != nil {
		return nil, fmt.Errorf("read the settings of the last start: %w; delete %s to get them again", err, settingsFile)
	}
	return s, nil
}

// use applies settings as the server has sent them.
func (s *settings) use(text []byte, tag string) error {
	var all intake.CollectorSettings
	if err := json.Unmarshal(text, &all); err != nil {
		return fmt.Errorf("the settings are not valid: %w", err)
	}
	if all.Version != intake.CollectorSettingsVersion {
		return fmt.Errorf("the settings have version %d, and this collector knows version %d; use the same release of Spoor", all.Version, intake.CollectorSettingsVersion)
	}
	if !all.Open {
		s.keys.Require()
	}
	next := &documents{byKind: map[string][]docstore.Document{}, index: s.DocumentsIndex() + 1}
	for _, d := range all.Documents {
		d.Index = max(d.Index, 1) // salts come without one, and 0 means that there is no document
		next.byKind[d.Kind] = append(next.byKind[d.Kind], d)
	}
	for _, list := range next.byKind {
		slices.SortFunc(list, func(a, b docstore.Document) int { return strings.Compare(a.Name, b.Name) })
	}
	s.tag = tag
	s.current.Store(next)
	return nil
}

// watch gets the settings again and again, until ctx ends.
func (s *settings) watch(ctx context.Context) {
	for ctx.Err() == nil {
		err := s.update(ctx)
		if ctx.Err() != nil {
			return
		}
		s.mu.Lock()
		isNews := (err == nil) != (s.err == nil)
		s.err = err
		s.mu.Unlock()
		switch {
		case isNews && err == nil:
			s.log.Info("getting the settings of the server again", "server", s.url)
		case isNews && s.current.Load() != nil:
			s.log.Warn("cannot get the settings of the server; using the last ones", "server", s.url, "error", err)
		case isNews:
			s.log.Warn("cannot get the settings of the server; refusing events until then", "server", s.url, "error", err)
		}
		tasks.Sleep(ctx, settingsInterval)
	}
}

func (s *settings) update(ctx context.Context) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.url+intake.CollectorSettingsPath, nil)
	if err != nil {
		return err
	}
	if s.key != "" {
		request.Header.Set("Authorization", "Bearer "+s.key)
	}
	request.Header.Set("If-None-Match", s.tag)
	response, err := s.client.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(io.LimitReader(response.Body, maxSettingsBytes))
	switch {
	case err != nil:
		return err
	case response.StatusCode == http.StatusNotModified:
		return nil
	case response.StatusCode == http.StatusUnauthorized, response.StatusCode == http.StatusForbidden:
		return errors.New("the server refuses the key; create one with: spoor key create --kind collect --name collector")
	case response.StatusCode == http.StatusNotFound:
		return errors.New("the server has no settings for collectors; it may be an earlier version of Spoor")
	case response.StatusCode != http.StatusOK:
		return fmt.Errorf("the server responds with status %d: %.200q", response.StatusCode, text)
	}
	if err := s.use(text, response.Header.Get("ETag")); err != nil {
		return err
	}
	return vfs.WriteFileAtomic(s.fs, filepath.Join(s.dir, settingsFile), text)
}

// ready returns nil as soon as there are settings.
func (s *settings) ready() error {
	if s.current.Load() != nil {
		return nil
	}
	return errors.New("it has no settings of its server yet; the log of the collector says why") // clients must not see its address
}

// errReadOnly: only the server can change settings.
var errReadOnly = api.Fail(http.StatusServiceUnavailable, "not_ready", "the collector needs newer settings from the server; send the request again")

// refuseChange implements docstore.Commit.
func refuseChange(context.Context, docstore.Change) (uint64, error) { return 0, errReadOnly }

// Document implements docstore.Reader.
func (s *settings) Document(kind, name string) (docstore.Document, bool) {
	list := s.Documents(kind)
	i, found := slices.BinarySearchFunc(list, name, func(d docstore.Document, name string) int { return strings.Compare(d.Name, name) })
	if !found {
		return docstore.Document{}, false
	}
	return list[i], true
}

// Documents implements docstore.Reader.
func (s *settings) Documents(kind string) []docstore.Document {
	if now := s.current.Load(); now != nil {
		return now.byKind[kind]
	}
	return nil
}

// DocumentsIndex implements docstore.Reader.
func (s *settings) DocumentsIndex() uint64 {
	if now := s.current.Load(); now != nil {
		return now.index
	}
	return 0
}

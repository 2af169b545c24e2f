package main

import (
	"fmt"
	"os"
	"strings"
	"time"

	"spoor/engine/objstore"
	"spoor/server/archive"
	"spoor/server/node"
)

// archivePlace holds the flags that locate an archive.
type archivePlace struct {
	Endpoint   string `help:"Endpoint of an S3-compatible store; Amazon S3 by default. Credentials come from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, ~/.aws/credentials, or the machine's role." placeholder:"URL"`
	Region     string `help:"Region of the bucket." placeholder:"NAME"`
	Encryption string `help:"Server-side encryption: s3, or kms:KEY-ID." placeholder:"HOW"`
}

// existing opens an archive that must already exist.
func (p *archivePlace) existing(place string) (objstore.Store, error) {
	if !strings.Contains(place, "://") {
		if _, err := os.Stat(place); err != nil {
			return nil, fmt.Errorf("no archive found: %w", err)
		}
	}
	return p.open(place)
}

func (p *archivePlace) open(place string) (objstore.Store, error) {
	return objstore.Open(place, objstore.Options{Endpoint: p.Endpoint, Region: p.Region, Encryption: p.Encryption})
}

// ofProject opens the archive of another project, which is inside that of the default one.
func (p *archivePlace) ofProject(place, name string) (objstore.Store, error) {
	return p.open(strings.TrimRight(place, "/") + "/projects/" + name)
}

// ArchiveFlags are the archive flags of spoor serve.
type ArchiveFlags struct {
	Archive         string        `help:"Also keep all events as Parquet files in this directory or in s3://BUCKET/PREFIX. See docs/guides/archive.md." placeholder:"PLACE"`
	ArchivePlace    archivePlace  `embed:"" prefix:"archive-"`
	ArchiveKeyFile  string        `help:"Encrypt the archive with the key in this file, in Base64. See spoor encryption key. Other programs need the key to read the Parquet files." type:"path" placeholder:"FILE"`
	ArchiveInterval time.Duration `help:"How often new events are added to the archive." default:"5m" placeholder:"TIME"`
	ArchiveDelay    time.Duration `help:"How long to wait for late events before the small files of a day in the archive are replaced with files by event and hour." default:"6h" placeholder:"TIME"`
	ArchiveAdopt    bool          `help:"Continue the archive of another server after restoring it with spoor replay."`
}

// config opens the archive. Without --archive there is none.
func (f *ArchiveFlags) config(cacheBytes int64) (node.ArchiveConfig, error) {
	if f.Archive == "" {
		return node.ArchiveConfig{}, nil
	}
	if f.ArchiveDelay < 0 {
		return node.ArchiveConfig{}, fmt.Errorf("--archive-delay must not be negative, got %s", f.ArchiveDelay)
	}
	if f.ArchiveInterval < time.Second {
		return node.ArchiveConfig{}, fmt.Errorf("--archive-interval must be at least 1s, got %s", f.ArchiveInterval)
	}
	store, err := f.ArchivePlace.open(f.Archive)
	if err != nil {
		return node.ArchiveConfig{}, fmt.Errorf("--archive: %w", err)
	}
	keys, err := readArchiveKeys(f.ArchiveKeyFile)
	if err != nil {
		return node.ArchiveConfig{}, fmt.Errorf("--archive-key-file: %w", err)
	}
	openProject := func(name string) (objstore.Store, error) {
		return f.ArchivePlace.ofProject(f.Archive, name)
	}
	return node.ArchiveConfig{
		Store: store, Endpoint: f.ArchivePlace.Endpoint, OpenProject: openProject, Keys: keys,
		Interval: f.ArchiveInterval, Delay: f.ArchiveDelay, Adopt: f.ArchiveAdopt, CacheBytes: cacheBytes,
	}, nil
}

// readArchiveKeys returns nil without a file.
func readArchiveKeys(name string) (*archive.Keys, error) {
	if name == "" {
		return nil, nil
	}
	return archive.ReadKeys(name)
}

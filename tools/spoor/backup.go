package main

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"spoor/cluster/datadir"
	"spoor/engine"
	"spoor/engine/erasure/journal"
	"spoor/internal/vfs"
	"spoor/tools/internal/render"
)

type backupCmd struct {
	Data   string `help:"Back up this data directory. No server may be using it. By default the server creates the backup." type:"path" placeholder:"DIR"`
	To     string `help:"Directory of the backup. With --server: a name under the server's --backup-dir." required:"" placeholder:"DIR"`
	NodeID string `help:"Name of the node that owns the data, with --data." default:"n1" placeholder:"NAME"`
	JSON   bool   `help:"Print JSON." name:"json"`

	encryptionFlags `embed:""`
}

// Help implements kong.HelpProvider.
func (backupCmd) Help() string {
	return examples("A backup has a consistent snapshot of each project, taken while events arrive. Repeat it into the same directory to copy only new files. Files on the same disk are shared with the data through hard links, so copy the directory to another machine. New files are verified; if one is corrupt, the backup fails.",
		"spoor serve --backup-dir /backups        # on the server",
		"spoor backup --to monday                 # writes /backups/monday on the server",
		"spoor backup --data ./data --to /backups/monday",
		"spoor verify --data /backups/monday")
}

// Run implements the command.
func (c *backupCmd) Run(ctx context.Context, env *environment) error {
	told, hide := shareBar(env)
	report, err := &datadir.BackupReport{}, error(nil)
	if c.Data != "" {
		report, err = c.backUpStopped(ctx, env, told)
	} else {
		err = operate(ctx, env, "/api/admin/backup", map[string]string{"name": c.To}, told, report)
	}
	hide()
	if err != nil {
		return err
	}
	if c.JSON {
		return json.NewEncoder(env.Stdout).Encode(report)
	}
	env.printf("Backup %s: %s\n", c.To, describeBackup(&report.BackupReport))
	for _, project := range slices.Sorted(maps.Keys(report.Projects)) {
		env.printf("  with project %s: %s\n", project, describeBackup(report.Projects[project]))
	}
	return err
}

func describeBackup(r *engine.BackupReport) string {
	return fmt.Sprintf("%s bytes in %d files (%d copied, %d hard-linked, %d unchanged), up to log entry %d",
		render.Count(r.Bytes), r.Files, r.Copied, r.Linked, r.Reused, r.AppliedIndex)
}

func (c *backupCmd) backUpStopped(ctx context.Context, env *environment, told engine.Progress) (*datadir.BackupReport, error) {
	master, err := c.master()
	if err != nil {
		return nil, err
	}
	fsys, err := c.open(ctx, c.Data)
	if err != nil {
		return nil, err
	}
	return datadir.Backup(ctx, stoppedNode(env, fsys, c.Data, c.NodeID, slog.LevelWarn), master, c.To, told)
}

// stoppedNode returns the options to open a data directory without a server.
func stoppedNode(env *environment, fsys vfs.FS, dir, nodeID string, level slog.Level) datadir.Options {
	return datadir.Options{
		FS: fsys, Dir: dir, NodeID: nodeID, Logger: slog.New(slog.NewTextHandler(env.Stderr, &slog.HandlerOptions{Level: level})),
		OnFatal: func(err error) {
			env.notef("spoor: %v\n", err)
			os.Exit(exitFailed)
		},
	}
}

type restoreCmd struct {
	From   string `help:"Directory of the backup." required:"" type:"path" placeholder:"DIR"`
	Data   string `help:"Data directory to create. It must be empty or missing." required:"" type:"path" placeholder:"DIR"`
	NodeID string `help:"Name of the node that will use the data." default:"n1" placeholder:"NAME"`
	JSON   bool   `help:"Print JSON." name:"json"`

	Deletions    string `help:"Journal of deletions to repeat, so that nobody who was deleted after the backup comes back. Default: the one that the server has written next to its backups." type:"path" placeholder:"FILE"`
	DeletionsKey string `help:"Public key of the journal, if another server than that of the backup has signed it." placeholder:"KEY"`

	ProjectDeletions map[string]string `help:"The same as --deletions for another project. Can be repeated." placeholder:"PROJECT=FILE"`

	backupKeysFlag  `embed:""`
	encryptionFlags `embed:""`

	project string // "" for the default one
}

// Help implements kong.HelpProvider.
func (restoreCmd) Help() string {
	return examples("Copies a backup with all its projects, compares every byte with its checksums, starts a new log and verifies the result. Then it repeats the deletions since the backup. Events that arrived after the backup are not included. Send them again if you can: stored events count as duplicates.",
		"spoor restore --from /backups/monday --data ./restored",
		"spoor serve --data ./restored")
}

// restoreReport is the output of --json.
type restoreReport struct {
	*datadir.Restored
	Deletions *journal.Repeated         `json:"deletions"` // null without a journal
	Projects  map[string]*restoreReport `json:"projects,omitempty"`
	Missing   []string                  `json:"missing_projects,omitempty"`

	projects []string // that the backup names
}

// Run implements the command.
func (c *restoreCmd) Run(ctx context.Context, env *environment) error {
	report, err := c.restore(ctx, env, filepath.Dir(c.From))
	if err != nil {
		return err
	}
	for _, project := range report.projects {
		part := *c
		if part.From, part.BackupKeys = datadir.FindPart(c.From, c.BackupKeys, project); part.From == "" {
			report.Missing = append(report.Missing, project)
			continue
		}
		part.Data = filepath.Join(c.Data, datadir.ProjectsDir, project)
		part.Deletions = c.ProjectDeletions[project]
		part.project = project
		if report.Projects[project], err = part.restore(ctx, env, filepath.Join(filepath.Dir(c.From), datadir.ProjectsDir, project)); err != nil {
			return fmt.Errorf("%s is not complete, so do not use it: project %s: %w", c.Data, project, err)
		}
	}
	if c.JSON {
		err = json.NewEncoder(env.Stdout).Encode(report)
	} else {
		for _, project := range slices.Sorted(maps.Keys(report.Projects)) {
			env.printf("Project %s: %s\n", project, report.Projects[project])
		}
		env.printf("%s Start the server: spoor serve --data %s%s\n", report, c.Data, nodeFlag(c.NodeID))
	}
	for _, project := range report.Missing {
		env.notef("%s. It starts empty, unless you first restore another backup of it with --data %s\n",
			lacksProject(project), filepath.Join(c.Data, datadir.ProjectsDir, project))
	}
	return err
}

func lacksProject(name string) string { return "WARNING: the backup does not have the project " + name }

func (r *restoreReport) String() (s string) {
	if d := r.Deletions; d != nil && d.Requests > 0 {
		s += fmt.Sprintf("Repeated %s from after the backup, which still had data of %s.\n",
			countOf(int64(d.Requests), "deletion"), countOf(int64(d.Users), "user"))
	}
	if d := r.Deletions; d != nil && len(d.Left) > 0 {
		s += fmt.Sprintf("These requests could not be repeated; do it yourself after the start: %s\n", strings.Join(d.Left, ", "))
	}
	return s + fmt.Sprintf("Restored and verified %s events (%s bytes in %d files, up to log entry %d).",
		render.Count(r.Verified.Rows), render.Count(r.Bytes), r.Files, r.AppliedIndex)
}

// restore restores one project, whose journal of deletions is below backupDir by default.
func (c *restoreCmd) restore(ctx context.Context, env *environment, backupDir string) (*restoreReport, error) {
	backup, err := c.openBackup(ctx, c.From, &c.encryptionFlags)
	if err != nil {
		return nil, err
	}
	fsys := backup
	if files, _ := os.ReadDir(c.Data); c.BackupKeys != "" && len(files) == 0 { // the data directory has keys of its own
		master, err := c.master()
		if err != nil {
			return nil, err
		}
		if fsys, err = datadir.OpenFS(ctx, c.Data, master); err != nil {
			return nil, err
		}
	}
	report := &restoreReport{Projects: map[string]*restoreReport{}}
	told, hide := shareBar(env)
	report.Restored, err = datadir.RestoreTo(ctx, backup, c.From, fsys, c.Data, c.NodeID, told)
	hide()
	if err != nil {
		return nil, err
	}
	if report.projects, err = datadir.ProjectNames(backup, c.From); err != nil {
		return nil, err
	}
	report.Deletions, err = c.repeatDeletions(ctx, env, backupDir)
	if errors.Is(err, datadir.ErrOtherServer) && c.project != "" && c.Deletions == "" {
		env.notef("WARNING: the journal of deletions in %s is that of a later project with the same name. Users who were deleted from project %s after the backup are back: delete them again.\n", backupDir, c.project)
	}
	if err != nil {
		return nil, fmt.Errorf("the data is restored, but without the deletions since the backup, so do not use it: %w", err)
	}
	return report, nil
}

// repeatDeletions returns nil if there is no journal.
func (c *restoreCmd) repeatDeletions(ctx context.Context, env *environment, backupDir string) (*journal.Repeated, error) {
	name := c.Deletions
	if name == "" {
		name = filepath.Join(backupDir, datadir.JournalDir, datadir.JournalFile)
		if _, err := os.Stat(name); errors.Is(err, fs.ErrNotExist) {
			flag := "--deletions"
			if c.project != "" {
				flag = "--project-deletions"
			}
			env.notef("There is no journal of deletions in %s. Users who were deleted after the backup are back: restore again with %s, or delete them again.\n", filepath.Dir(name), flag)
			return nil, nil
		}
	}
	beside, err := c.open(ctx, filepath.Dir(name))
	if err != nil {
		return nil, err
	}
	text, err := vfs.ReadFile(beside, name)
	if err != nil {
		return nil, fmt.Errorf("read the journal of deletions: %w", err)
	}
	trusted, err := hex.DecodeString(c.DeletionsKey)
	if err != nil {
		return nil, usageError{fmt.Errorf("--deletions-key must be hexadecimal: %w", err)}
	}
	fsys, err := c.open(ctx, c.Data)
	if err != nil {
		return nil, err
	}
	return datadir.RepeatDeletions(ctx, stoppedNode(env, fsys, c.Data, c.NodeID, slog.LevelError), text, trusted)
}

func nodeFlag(id string) string {
	if id == "n1" {
		return ""
	}
	return " --node-id " + id
}

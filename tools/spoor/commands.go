package main

import (
	"context"
	"crypto/x509"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"spoor/tools/internal/client"
)

// globals are the flags that every command accepts.
type globals struct {
	Server string `help:"URL of the server to connect to." default:"http://127.0.0.1:7480" placeholder:"URL"`
	Key    string `help:"API key." placeholder:"KEY"`
	CA     string `help:"Also trust servers whose certificate is signed by the authorities in this PEM file." name:"ca" files:"" placeholder:"FILE"`
	Config string `help:"Read settings from this YAML or JSON file." files:"" placeholder:"FILE"`
}

// commands is the command line: one field for each command.
type commands struct {
	Global globals `embed:""`

	Serve       serveCmd       `cmd:"" group:"server" help:"Start a server."`
	Collect     collectCmd     `cmd:"" group:"server" help:"Start a collector, which writes events to Kafka."`
	Demo        demoCmd        `cmd:"" group:"events" help:"Load sample events into a server and show their funnel."`
	Import      importCmd      `cmd:"" group:"events" help:"Import events from files."`
	Export      ExportCmd      `cmd:"" group:"events" help:"Export events as NDJSON, CSV or Parquet."`
	Tables      TablesCmd      `cmd:"" group:"events" help:"Keep daily query results as Parquet tables next to the archive."`
	Exports     ExportsCmd     `cmd:"" group:"events" help:"List or stop exports into the Parquet archive."`
	Replay      ReplayCmd      `cmd:"" group:"events" help:"Restore events from a Parquet archive."`
	Query       queryCmd       `cmd:"" group:"events" help:"Run a query, or open an interactive prompt."`
	SQL         sqlCmd         `cmd:"" name:"sql" group:"events" help:"Run SQL on events, persons and sessions."`
	Dbt         dbtCmd         `cmd:"" group:"events" help:"Write a dbt project over the Parquet archive."`
	Tail        tailCmd        `cmd:"" group:"events" help:"Show events as they arrive."`
	Destination destinationCmd `cmd:"" group:"events" help:"Forward events to other systems."`
	Feature     featureCmd     `cmd:"" group:"events" help:"Define values that describe people, and export them to train models."`
	Topic       topicCmd       `cmd:"" group:"events" help:"Store the events of Kafka topics."`
	Annotate    annotateCmd    `cmd:"" group:"events" help:"Mark a release or campaign on all charts."`
	Alert       alertCmd       `cmd:"" group:"events" help:"Get a message when a number is not as it should be."`
	Channel     channelCmd     `cmd:"" group:"events" help:"Choose where messages go: chats, mail, PagerDuty or webhooks."`
	Flag        flagCmd        `cmd:"" group:"events" help:"Turn features on for some people, or for everybody."`
	Report      reportCmd      `cmd:"" group:"events" help:"List, send or delete scheduled reports."`
	Segment     segmentCmd     `cmd:"" group:"server" help:"Inspect segment files."`
	Schema      SchemaCmd      `cmd:"" group:"govern" help:"Manage event schemas."`
	Codegen     CodegenCmd     `cmd:"" group:"govern" help:"Generate typed tracking functions from event schemas."`
	Dlq         DeadLettersCmd `cmd:"" group:"govern" help:"Manage dead letters: events that were rejected and kept."`
	Quality     QualityCmd     `cmd:"" group:"govern" help:"Show events received, rejected and late, by event and source."`
	Policy      PolicyCmd      `cmd:"" group:"govern" help:"Show or change the policy for personal data and unknown events."`
	Audit       AuditCmd       `cmd:"" group:"govern" help:"Show who changed what, or looked at users."`
	Erase       EraseCmd       `cmd:"" group:"govern" help:"Delete data: users, events or fields."`
	Privacy     privacyCmd     `cmd:"" group:"govern" help:"Answer requests of people about their data."`
	Person      PersonCmd      `cmd:"" group:"govern" help:"Separate devices from a user."`

	Retention RetentionCmd `cmd:"" group:"govern" help:"Show or change how long events are kept."`

	Doctor     doctorCmd     `cmd:"" group:"server" help:"Check that everything is set up well, and say what to do."`
	Engine     engineCmd     `cmd:"" group:"server" help:"Show or change which queries go to DuckDB or ClickHouse."`
	Verify     verifyCmd     `cmd:"" group:"server" help:"Check all data for corruption, or prove that a text is gone."`
	Backup     backupCmd     `cmd:"" group:"server" help:"Back up data. The server keeps running."`
	Restore    restoreCmd    `cmd:"" group:"server" help:"Restore a backup into a new data directory."`
	Flush      flushCmd      `cmd:"" group:"server" help:"Write recent events from memory to segment files."`
	Compact    compactCmd    `cmd:"" group:"server" help:"Merge segment files now."`
	Key        keyCmd        `cmd:"" group:"server" help:"Create, list, rotate and revoke API keys."`
	Encryption encryptionCmd `cmd:"" group:"server" help:"Manage the encryption of a data directory."`
	Member     memberCmd     `cmd:"" group:"server" help:"Invite people, and change their roles."`
	Project    projectCmd    `cmd:"" group:"server" help:"Keep products or environments apart."`

	Cluster ClusterCmd `cmd:"" group:"server" help:"Show the cluster, change its members, or recover it."`

	Bench benchCmd `cmd:"" group:"other" help:"Generate benchmark data and measure performance."`

	Completion completionCmd `cmd:"" group:"other" help:"Print a shell completion script."`
	Version    versionCmd    `cmd:"" group:"other" help:"Print the version."`
	Man        manCmd        `cmd:"" group:"other" hidden:"" help:"Write man pages."`
}

const description = `Self-hosted product analytics. Spoor stores events and answers funnels, retention, trends and sessions exactly.

Get started, in two terminals:

    spoor serve --data ./data
    spoor demo

Run spoor COMMAND --help for examples.

Every flag can also be set by an environment variable or in the configuration file. A flag on the command line wins, then the environment, then the file. For example, --data of spoor serve is SPOOR_SERVE_DATA, or "data:" under "serve:".

Exit codes: 0 success, 1 failure, 2 invalid flags or settings, 3 an import rejected some of the events.`

func newParser(c *commands, env *environment) (*kong.Kong, error) {
	settings := &settings{getenv: env.Getenv, keys: map[*kong.Flag]string{}}
	return kong.New(c,
		kong.Name("spoor"),
		kong.Description(description),
		kong.Writers(env.Stdout, env.Stderr),
		kong.Exit(func(code int) { panic(earlyExit(code)) }),
		kong.ConfigureHelp(kong.HelpOptions{Compact: true, WrapUpperBound: 100, NoExpandSubcommands: true}),
		kong.ExplicitGroups([]kong.Group{
			{Key: "server", Title: "The server:"},
			{Key: "events", Title: "Events and queries:"},
			{Key: "govern", Title: "Governance:"},
			{Key: "other", Title: "Other:"},
		}),
		kong.PostBuild(settings.nameFlags),
		kong.Resolvers(settings),
	)
}

// connect returns a client for the server that the flags name.
func (g *globals) connect(connections int, retryFor time.Duration) (*client.Client, error) {
	authorities, err := g.authorities()
	if err != nil {
		return nil, err
	}
	c, err := client.New(client.Options{
		Server: g.Server, Key: g.Key, Authorities: authorities, Connections: connections, RetryFor: retryFor,
	})
	if err != nil {
		return nil, usageError{fmt.Errorf("--server: %w", err)}
	}
	return c, nil
}

// callOnce sends a request without retries, and decodes the response into result.
func (g *globals) callOnce(ctx context.Context, r client.Request, result any) error {
	server, err := g.connect(1, -1)
	if err != nil {
		return err
	}
	defer server.Close()
	return server.CallOnce(ctx, r, result)
}

// authorities returns those that may sign the certificate of a server; nil means those of the system.
func (g *globals) authorities() (*x509.CertPool, error) {
	if g.CA == "" {
		return nil, nil
	}
	text, err := os.ReadFile(g.CA)
	if err != nil {
		return nil, usageError{fmt.Errorf("--ca: %w", err)}
	}
	pool, err := x509.SystemCertPool()
	if err != nil {
		pool = x509.NewCertPool() // a container may have none
	}
	if !pool.AppendCertsFromPEM(text) {
		return nil, usageError{fmt.Errorf("--ca: %s has no PEM certificate", g.CA)}
	}
	return pool, nil
}

// examples returns help text: a description followed by example command lines.
func examples(text string, lines ...string) string {
	return text + "\n\nExamples:\n\n    " + strings.Join(lines, "\n    ")
}

// interrupted reports whether the user pressed Ctrl-C.
func interrupted(ctx context.Context) bool { return ctx.Err() != nil }

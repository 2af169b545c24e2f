package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"spoor/engine/query/budget"
	"spoor/internal/cores"
	"spoor/internal/sockets"
	"spoor/server"
	"spoor/server/access/members"
	"spoor/server/analytics/metrics"
	"spoor/server/core/admission"
	"spoor/server/core/audit"
	"spoor/server/core/auth"
	"spoor/server/delivery/notify"
	"spoor/server/node"
)

// serveCmd runs the server.
type serveCmd struct {
	Data     string `help:"Directory for the data. It is created if it does not exist." default:"./data" type:"path" placeholder:"DIR"`
	Listen   string `help:"Address to listen on. If other machines can reach it, everybody needs a key or an account; the first start prints a link for the owner's account." default:"127.0.0.1:7480" placeholder:"HOST:PORT"`
	Postgres string `help:"Also let programs connect that know PostgreSQL, such as BI tools and psql, at this address. The password is a read key." placeholder:"HOST:PORT"`
	NodeID   string `help:"Name of this node. It must never change." default:"n1" placeholder:"NAME"`

	HTTPS    httpsFlags   `embed:""`
	Cluster  clusterFlags `embed:""`
	Replicas replicaFlags `embed:""`

	WriteKey []string `help:"Keys that can send events. Separate several keys with commas, here and below." env:"SPOOR_WRITE_KEY" placeholder:"KEY"`
	ReadKey  []string `help:"Keys that can run queries." env:"SPOOR_READ_KEY" placeholder:"KEY"`
	AdminKey []string `help:"Keys that can do everything." env:"SPOOR_ADMIN_KEY" placeholder:"KEY"`

	UserHeader string `help:"Header in which a trusted proxy names the member by email address, such as X-Forwarded-Email." placeholder:"NAME"`
	UserRole   string `help:"Role of people whom the proxy names but who have no account: viewer, analyst or admin. By default, they are kept out." placeholder:"ROLE"`

	ingestFlags `embed:""`

	OIDC oidcFlags `embed:"" prefix:"oidc-"`

	Memory      byteSize      `help:"Memory limit of the server, at least 128MiB. Queries share a quarter of it. Default: 90% of the container's memory, or half of the machine's." placeholder:"SIZE"`
	EraseWithin time.Duration `help:"How long deleted data may stay in files. Queries ignore it at once." default:"24h" placeholder:"TIME"`
	FlushRows   int           `help:"Write recent events to a file after this many." default:"262144" placeholder:"N"`

	ArchiveFlags `embed:""`
	ColdCache    byteSize `help:"Disk space for caching days that are only in object storage, see spoor retention set --local." default:"1GiB" placeholder:"SIZE"`

	encryptionFlags `embed:""`

	BackupDir  string `help:"Directory on this machine for spoor backup --server." type:"path" placeholder:"DIR"`
	BackupKeys string `help:"Encrypt each file of a new backup with a key of its own, and keep these keys in this directory only. Without them, nobody can read a copy of the backup. When somebody is deleted, the keys of the files that had their data are deleted, too." type:"path" placeholder:"DIR"`

	AuditKeep   dayDuration `help:"How long to keep the audit log." default:"400d" placeholder:"TIME"`
	AuditFile   string      `help:"Also append the audit log to this file, as JSON lines." type:"path" placeholder:"FILE"`
	AuditSyslog string      `help:"Also send the audit log to this collector, such as syslog://logs.example.com:601. Use syslog+tls or syslog+udp for TLS or UDP. Set it on all nodes; the leader sends." placeholder:"URL"`

	SMTP                 string `help:"Mail server for alerts and reports, such as smtps://USER:PASSWORD@smtp.example.com." name:"smtp" placeholder:"URL"`
	MailFrom             string `help:"Sender of these mails. Default: the user of --smtp." placeholder:"ADDRESS"`
	DashboardURL         string `help:"Address of the dashboard, for links in alerts and reports." name:"dashboard-url" placeholder:"URL"`
	RemoteWrite          string `help:"Send live metrics to this URL by Prometheus's remote-write protocol, such as https://USER:PASSWORD@prometheus.example/api/v1/write." placeholder:"URL"`
	RemoteWriteToken     string `help:"Bearer token for --remote-write, instead of a user and password." placeholder:"TOKEN"`
	AllowPrivateWebhooks bool   `help:"Let alerts call webhooks in private networks and on this machine."`

	logFlags `embed:""`

	CPUProfile string `help:"Write a CPU profile to this file when the server stops, for go tool pprof." type:"path" placeholder:"FILE"`
}

// httpsFlags are the flags for node.HTTPSConfig.
type httpsFlags struct {
	TLSCert      string `help:"Serve HTTPS with this certificate, in PEM format and followed by those of its issuers. A file that is replaced is used at once." name:"tls-cert" type:"path" placeholder:"FILE"`
	TLSKey       string `help:"Private key of --tls-cert." name:"tls-key" type:"path" placeholder:"FILE"`
	HTTPRedirect string `help:"Also listen for plain HTTP here, and send browsers to HTTPS. Programs get an error." name:"http-redirect" placeholder:"HOST:PORT"`

	ACMEDomain      []string `help:"Get and renew a certificate for this name from Let's Encrypt, which has to reach the server at port 443, or port 80 with --http-redirect. You can give several." name:"acme-domain" placeholder:"NAME"`
	ACMEEmail       string   `help:"Mail address for messages of the authority." name:"acme-email" placeholder:"ADDRESS"`
	ACMEAcceptTerms bool     `help:"Accept the terms of the authority." name:"acme-accept-terms"`
	ACMEDirectory   string   `help:"Use another authority, by the URL of its ACME directory." name:"acme-directory" placeholder:"URL"`
}

// oidcFlags are the flags for members.ProviderOptions.
type oidcFlags struct {
	Issuer       string            `help:"URL of an OpenID Connect provider, such as Okta, Entra ID, Google or Keycloak, where members can sign in. Register URL/api/session/callback there, with the address of this server as URL." placeholder:"URL"`
	ClientID     string            `help:"ID that the provider gave this server." placeholder:"ID"`
	ClientSecret string            `help:"Secret that the provider gave this server." placeholder:"SECRET"`
	Name         string            `help:"Name of the provider on the sign-in page." default:"single sign-on" placeholder:"NAME"`
	GroupsClaim  string            `help:"Claim with the groups of a person." default:"groups" placeholder:"NAME"`
	Roles        map[string]string `help:"Roles of groups, such as data-team=analyst;it=admin. The highest one counts, at each sign-in." placeholder:"GROUP=ROLE"`
	DefaultRole  string            `help:"Role of people without an invitation or such a group: viewer, analyst or admin. By default, they are kept out." placeholder:"ROLE"`
}

// clusterFlags are the flags for node.ClusterConfig.
type clusterFlags struct {
	Raft          string   `help:"Address to listen on for other nodes. Certificates are required unless it is on this machine. Without it, the node runs alone." placeholder:"HOST:PORT"`
	RaftAdvertise string   `help:"Address at which other nodes reach this one, if it differs from --raft." placeholder:"HOST:PORT"`
	Advertise     string   `help:"URL at which clients reach this node, shown in the status of the cluster." placeholder:"URL"`
	Join          []string `help:"URL of a member of the cluster to join. Ignored once the node has data. You can give several." placeholder:"URL"`
	JoinToken     string   `help:"Token from spoor cluster token, for a cluster with keys. An --admin-key works, too." placeholder:"TOKEN"`
	Learner       bool     `help:"Join without ever getting a vote."`
	PeerCert      string   `help:"Certificate of this node for other nodes, in PEM format. Its DNS name is the ID of the node." type:"path" placeholder:"FILE"`
	PeerKey       string   `help:"Private key of --peer-cert." type:"path" placeholder:"FILE"`
	PeerCA        string   `help:"Certificate of the authority that signed the certificates of all nodes." type:"path" placeholder:"FILE" name:"peer-ca"`
}

// replicaFlags are the flags for node.ReplicaConfig.
type replicaFlags struct {
	PullBytes   int64         `help:"Maximum rate in bytes per second at which this node receives the state of another one; 0 for no limit." default:"0" placeholder:"BYTES"`
	VerifyEvery time.Duration `help:"How often the leader compares the replicas; 0 for only when you run spoor cluster verify." default:"6h" placeholder:"TIME"`
	NoRepair    bool          `help:"Do not replace a replica that is damaged or differs from the others."`
}

// Help implements kong.HelpProvider.
func (serveCmd) Help() string {
	return examples("The response 200 to an event means that it is safe on disk. SIGTERM and Ctrl-C stop the server within 10 seconds, after running requests. A second signal stops it at once, without losing acknowledged events.",
		"spoor serve --data ./data",
		"SPOOR_ADMIN_KEY=... spoor serve --data /var/lib/spoor --listen :443 --tls-cert shop.pem --tls-key shop.key",
		"spoor serve --log-format json --log-level debug 2>spoor.log")
}

// defaultAddress is where a server listens, and where clients look for it, unless a flag says otherwise.
const defaultAddress = "127.0.0.1:7480"

// Run runs the server until ctx ends.
func (c *serveCmd) Run(ctx context.Context, env *environment) (err error) {
	if c.CPUProfile != "" {
		stop, err := profileCPU(c.CPUProfile)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, stop()) }()
	}
	if err := c.chooseAddress(env); err != nil {
		return err
	}
	cfg, err := c.config(env)
	if err != nil {
		return usageError{err}
	}
	if cfg.Authorities, err = env.authorities(); err != nil {
		return err
	}
	if c.Memory != 0 && c.Memory < minMemory {
		cfg.Logger.Warn("--memory limits the whole server, which needs more; using " + byteSize(minMemory).String())
	}
	if env.Getenv("GOMAXPROCS") == "" {
		defer cores.AddSpare()()
	}
	plan := planMemory(int64(c.Memory))
	cfg.MemoryLimit, cfg.MemoryBytes, cfg.QueryMemory = plan.total, plan.store, budget.NewPool(plan.queries)
	cfg.HTTP.Breaker = admission.NewBreaker(cfg.Logger)
	defer plan.enforce(cfg.QueryMemory, cfg.HTTP.Breaker, cfg.Logger, env.Getenv("GOMEMLIMIT") != "")()
	defer exitOnSecondSignal(ctx, cfg.Logger)()
	n, err := node.Open(ctx, cfg)
	if err == nil {
		err = errors.Join(n.Run(ctx), n.Close())
	}
	var wrong *node.ConfigError
	if errors.As(err, &wrong) {
		return usageError{err}
	}
	return err
}

// chooseAddress checks that the address is free. If it is not, it says who uses it and offers the next free port.
func (c *serveCmd) chooseAddress(env *environment) error {
	err := tryListen(c.Listen)
	if !errors.Is(err, sockets.ErrAddressInUse) {
		return nil // the server reports other errors
	}
	host, port, err := net.SplitHostPort(c.Listen)
	if err != nil {
		return err
	}
	owner := ownerOf(c.Listen)
	if owner == "" {
		owner = "another program"
	}
	number, err := strconv.Atoi(port)
	if err != nil {
		return fmt.Errorf("%s is used by %s; choose another port with --listen", c.Listen, owner)
	}
	next := ""
	for number++; next == "" && number < 1<<16; number++ {
		if candidate := net.JoinHostPort(host, strconv.Itoa(number)); tryListen(candidate) == nil {
			next = candidate
		}
	}
	if !env.StdinTerminal || next == "" {
		return fmt.Errorf("%s is used by %s; stop it, or add --listen %s", c.Listen, owner, next)
	}
	env.notef("%s is used by %s. Use %s instead? [Y/n] ", c.Listen, owner, next)
	answer, err := readAnswer(env.Stdin)
	if err != nil {
		return err
	}
	if answer != "" && !strings.EqualFold(answer, "y") && !strings.EqualFold(answer, "yes") {
		return errors.New("not started")
	}
	c.Listen = next
	return nil
}

func tryListen(address string) error {
	ln, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	return ln.Close()
}

// config checks the flags and translates them.
func (c *serveCmd) config(env *environment) (node.Config, error) {
	if c.FlushRows < 1 {
		return node.Config{}, fmt.Errorf("--flush-rows must be at least 1, got %d", c.FlushRows)
	}
	if _, _, err := net.SplitHostPort(c.Listen); err != nil {
		return node.Config{}, fmt.Errorf("--listen must be HOST:PORT, such as %s, got %q", defaultAddress, c.Listen)
	}
	http, err := c.httpOptions()
	if err != nil {
		return node.Config{}, err
	}
	archive, err := c.ArchiveFlags.config(int64(c.ColdCache))
	if err != nil {
		return node.Config{}, err
	}
	master, err := c.master()
	if err != nil {
		return node.Config{}, err
	}
	log := c.logger(env.Stderr)
	cfg := node.Config{
		Encryption:  master,
		ID:          c.NodeID,
		DataDir:     c.Data,
		Listen:      c.Listen,
		Version:     build().Version,
		Logger:      log,
		FlushRows:   c.FlushRows,
		EraseWithin: c.EraseWithin,
		BackupDir:   c.BackupDir,
		BackupKeys:  c.BackupKeys,
		HTTPS:       node.HTTPSConfig(c.HTTPS),
		Cluster:     node.ClusterConfig(c.Cluster),
		Replicas:    node.ReplicaConfig(c.Replicas),
		Archive:     archive,
		Postgres:    c.Postgres,
		HTTP:        http,
		OnReady: func(url string) {
			_, _ = fmt.Fprintf(env.Stdout, "Spoor is running at %s\n", c.publicURL(url))
			if needsNoKey := auth.IsLoopback(c.Listen) && len(c.AdminKey) == 0; needsNoKey {
				_, _ = fmt.Fprintf(env.Stdout, "To load sample events, run: %s\n", demoCommand(url))
			}
		},
		OnFirstStart: func(url, token string) {
			_, _ = fmt.Fprintf(env.Stdout, "Nobody has an account yet. Create yours with this link, which works once. From another machine, replace localhost by the name of this one.\n%s\n", invitationLink(c.publicURL(url), token))
		},
		OnFatal: func(err error) {
			log.Error("the server cannot go on", "error", err)
			os.Exit(exitFailed)
		},
	}
	if len(c.AdminKey) > 0 {
		cfg.AdminKey = c.AdminKey[0]
	}
	return cfg, nil
}

// publicURL returns where browsers reach the server, which listens at url.
func (c *serveCmd) publicURL(url string) string {
	if c.DashboardURL != "" {
		return c.DashboardURL
	}
	return strings.Replace(strings.Replace(url, "//[::]", "//localhost", 1), "//0.0.0.0", "//localhost", 1)
}

// demoCommand returns the command that loads sample events into the server at a URL.
func demoCommand(url string) string {
	if url == "http://"+defaultAddress {
		return "spoor demo"
	}
	return "spoor demo --server " + url
}

// httpOptions returns the settings of the HTTP server that have flags.
func (c *serveCmd) httpOptions() (server.Options, error) {
	o, err := c.ingestFlags.options()
	if err != nil {
		return o, err
	}
	if c.AuditKeep <= 0 {
		return o, errors.New("--audit-keep must be more than 0, such as 400d")
	}
	o.Audit = &audit.Options{Keep: time.Duration(c.AuditKeep), File: c.AuditFile}
	if c.AuditSyslog != "" {
		if o.Audit.Syslog, err = audit.ParseSyslog(c.AuditSyslog); err != nil {
			return o, fmt.Errorf("--audit-syslog: %w", err)
		}
	}
	o.DashboardURL = strings.TrimRight(c.DashboardURL, "/")
	o.Notify.AllowPrivate = c.AllowPrivateWebhooks
	if o.Notify.Mail, err = notify.ParseMailServer(c.SMTP, c.MailFrom); err != nil {
		return o, fmt.Errorf("--smtp: %w", err)
	}
	o.RemoteWrite = metrics.Remote{URL: c.RemoteWrite, Token: c.RemoteWriteToken}
	if err = o.RemoteWrite.Check(); err != nil {
		return o, fmt.Errorf("--remote-write: %w", err)
	}
	if c.OIDC.Issuer != "" {
		provider := members.ProviderOptions(c.OIDC)
		if err := provider.Check(); err != nil {
			return o, fmt.Errorf("--oidc-issuer: %w", err)
		}
		o.Provider = &provider
	}
	o.UserHeader = c.UserHeader
	o.UserRole = c.UserRole
	if o.UserHeader != "" && len(c.TrustedProxy) == 0 {
		return o, errors.New("--user-header needs --trusted-proxy, or anybody could send the header")
	}
	if o.UserRole != "" && members.LevelOf(o.UserRole) == auth.Open {
		return o, fmt.Errorf("--user-role: unknown role %q; use viewer, analyst or admin", o.UserRole)
	}
	if o.Keys, err = auth.NewKeyring(c.WriteKey, c.ReadKey, c.AdminKey); err != nil {
		return o, err
	}
	return o, nil
}

// exitOnSecondSignal ends the process at the first signal after ctx has ended, until stop is called.
func exitOnSecondSignal(ctx context.Context, log *slog.Logger) (stop func()) {
	signals := make(chan os.Signal, 1)
	done := make(chan struct{})
	go func() {
		select {
		case <-ctx.Done():
			signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
		case <-done:
			return
		}
		select {
		case <-signals:
			log.Warn("ended at once")
			os.Exit(exitFailed)
		case <-done:
		}
	}()
	return func() {
		signal.Stop(signals)
		close(done)
	}
}

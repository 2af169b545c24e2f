package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"spoor/server/ingestion/collect"
)

// collectCmd runs a collector.
type collectCmd struct {
	To            string   `help:"Topic for the events: kafka://BROKER:9092/TOPIC, with ?tls=true&user=NAME if needed." required:"" placeholder:"URL"`
	KafkaPassword string   `help:"Password of the user." env:"SPOOR_KAFKA_PASSWORD" placeholder:"PASSWORD"`
	Data          string   `help:"Directory for events while Kafka is away, and for the last settings of the server." default:"./collector" type:"path" placeholder:"DIR"`
	Buffer        byteSize `help:"Disk space for these events. When it is full, clients get 503 and send again later." default:"1GiB" placeholder:"SIZE"`
	Listen        string   `help:"Address to listen on." default:"127.0.0.1:7490" placeholder:"HOST:PORT"`
	TLSCert       string   `help:"Serve HTTPS with this certificate, in PEM format and followed by those of its issuers. A file that is replaced is used at once." name:"tls-cert" type:"path" placeholder:"FILE"`
	TLSKey        string   `help:"Private key of --tls-cert." name:"tls-key" type:"path" placeholder:"FILE"`

	ingestFlags `embed:""`
	logFlags    `embed:""`

	CPUProfile string `help:"Write a CPU profile to this file when the collector stops, for go tool pprof." type:"path" placeholder:"FILE"`
}

// Help implements kong.HelpProvider.
func (collectCmd) Help() string {
	return examples("A collector takes the events of all SDKs and writes them to Kafka. It checks keys, schemas and consent like the server in --server, from which it gets the settings. Run as many as you like behind a load balancer.\n\nThe response 200 to an event means that all replicas of Kafka have it or, while Kafka is away, that it is safe on disk. Let the server read the topic with spoor topic put.",
		"spoor key create --kind collect --name collectors",
		"spoor collect --to kafka://broker1:9092,broker2:9092/events --server https://spoor.example.com --key KEY --listen :7490")
}

// Run runs the collector until ctx ends.
func (c *collectCmd) Run(ctx context.Context, env *environment) (err error) {
	if c.CPUProfile != "" {
		stop, err := profileCPU(c.CPUProfile)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, stop()) }()
	}
	options, err := c.options()
	if err != nil {
		return usageError{err}
	}
	authorities, err := env.authorities()
	if err != nil {
		return err
	}
	log := c.logger(env.Stderr)
	defer exitOnSecondSignal(ctx, log)()
	err = collect.Run(ctx, collect.Config{
		To: c.To, KafkaPassword: c.KafkaPassword, Server: env.Server, Key: env.Key, Authorities: authorities,
		DataDir: c.Data, BufferBytes: int64(c.Buffer), Listen: c.Listen, TLSCert: c.TLSCert, TLSKey: c.TLSKey, Logger: log, HTTP: options,
		OnReady: func(url string) {
			_, _ = fmt.Fprintf(env.Stdout, "The collector is running at %s\n", url)
		},
		OnFatal: func(err error) {
			log.Error("the collector cannot go on", "error", err)
			os.Exit(exitFailed)
		},
	})
	var wrong *collect.ConfigError
	if errors.As(err, &wrong) {
		return usageError{err}
	}
	return err
}

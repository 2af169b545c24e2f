// Package kafka writes events to topics of Kafka, and reads events from them.
//
// A Writer writes each page of events in a transaction, together with the position in the event store at which the next page
// begins. So each event is in the topic exactly once for consumers that read committed records, whatever fails. A Reader
// gives events that come without an ID one that depends on their place in the topic, so that Spoor's deduplication counts each once.
package kafka

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// Scheme begins the address of a topic.
const Scheme = "kafka://"

// Address is a topic and how to reach it: kafka://broker1:9092,broker2:9092/events?tls=true&user=spoor&mechanism=scram-sha-512
type Address struct {
	Brokers   []string
	Topic     string
	TLS       bool
	User      string // of SASL; "" for none
	Mechanism string // plain, scram-sha-256 or scram-sha-512
	Registry  string // URL of a schema registry; then records have a schema
	Schema    string // Avro or Protobuf; "" without a registry
}

const defaultPort = "9092"

// ParseAddress reads an address.
func ParseAddress(text string) (*Address, error) {
	rest, isKafka := strings.CutPrefix(text, Scheme)
	if !isKafka {
		return nil, errors.New("the address of a topic is like kafka://broker1:9092,broker2:9092/events")
	}
	path, query, _ := strings.Cut(rest, "?")
	brokers, topic, _ := strings.Cut(path, "/")
	a := &Address{Topic: topic, Mechanism: "scram-sha-512"}
	if topic == "" || len(topic) > maxTopicBytes || strings.Trim(topic, topicLetters) != "" {
		return nil, fmt.Errorf("the topic %.40q is not valid: use letters, digits, dots, hyphens and underscores after the brokers, as in kafka://broker:9092/events", topic)
	}
	for _, broker := range strings.Split(brokers, ",") {
		host, port, err := net.SplitHostPort(broker)
		if err != nil {
			host, port = broker, defaultPort
		}
		if host == "" || strings.ContainsAny(broker, "/@ ") {
			return nil, fmt.Errorf("%.100q is not a broker; write HOST:PORT", broker)
		}
		a.Brokers = append(a.Brokers, net.JoinHostPort(host, port))
	}
	args, err := url.ParseQuery(query)
	if err != nil {
		return nil, fmt.Errorf("the part after the question mark is not valid: %w", err)
	}
	for name, values := range args {
		value := values[len(values)-1]
		switch name {
		case "tls":
			a.TLS = value == "true" || value == "1"
		case "user":
			a.User = value
		case "mechanism":
			a.Mechanism = strings.ToLower(value)
		case "registry":
			a.Registry = value
		case "schema":
			a.Schema = strings.ToLower(value)
		default:
			return nil, fmt.Errorf("unknown setting %.40q; there are tls, user, mechanism, registry and schema", name)
		}
	}
	if !slices.Contains([]string{"plain", "scram-sha-256", "scram-sha-512"}, a.Mechanism) {
		return nil, fmt.Errorf("unknown mechanism %.40q; use plain, scram-sha-256 or scram-sha-512", a.Mechanism)
	}
	switch {
	case a.Registry != "" && a.Schema == "":
		a.Schema = Avro
	case a.Schema != "" && a.Registry == "":
		return nil, errors.New("schema needs a schema registry, such as registry=http://registry:8081")
	case a.Schema != "" && a.Schema != Avro && a.Schema != Protobuf:
		return nil, fmt.Errorf("unknown schema %.40q; use avro or protobuf", a.Schema)
	}
	return a, nil
}

const (
	maxTopicBytes = 249
	topicLetters  = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
)

// Dial connects to a broker.
type Dial func(ctx context.Context, network, address string) (net.Conn, error)

// newClient returns a client with further options. The password belongs to User.
func (a *Address) newClient(password string, dial Dial, options ...kgo.Opt) (*kgo.Client, error) {
	options = append(options, kgo.SeedBrokers(a.Brokers...), kgo.ClientID("spoor"))
	if a.TLS {
		plainDial := dial
		dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := plainDial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			host, _, _ := net.SplitHostPort(address)
			secure := tls.Client(conn, &tls.Config{ServerName: host, MinVersion: tls.VersionTLS12})
			if err := secure.HandshakeContext(ctx); err != nil {
				_ = conn.Close()
				return nil, err
			}
			return secure, nil
		}
	}
	options = append(options, kgo.Dialer(dial))
	switch {
	case a.User == "":
	case a.Mechanism == "plain":
		options = append(options, kgo.SASL(plain.Auth{User: a.User, Pass: password}.AsMechanism()))
	case a.Mechanism == "scram-sha-256":
		options = append(options, kgo.SASL(scram.Auth{User: a.User, Pass: password}.AsSha256Mechanism()))
	default:
		options = append(options, kgo.SASL(scram.Auth{User: a.User, Pass: password}.AsSha512Mechanism()))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return nil, fmt.Errorf("use the address of Kafka: %w", err)
	}
	return client, nil
}

package main

import (
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"time"

	"spoor/sdk/js"
	"spoor/server"
	"spoor/server/ingestion/compat"
	"spoor/server/ingestion/compat/amplitude"
	"spoor/server/ingestion/compat/mixpanel"
	"spoor/server/ingestion/compat/posthog"
	"spoor/server/ingestion/compat/segment"
	"spoor/server/ingestion/compat/snowplow"
	"spoor/server/ingestion/governance"
	"spoor/server/ingestion/governance/enrich"
	"spoor/server/web"
)

// ingestFlags say how a server or collector takes events.
type ingestFlags struct {
	MaxConnections int `help:"How many clients can be connected at once. Each needs an open file and about 50 kB of memory." default:"8192" placeholder:"N"`

	TrustedProxy []netip.Prefix `help:"Networks of proxies whose X-Forwarded-For or Forwarded names the client, such as 10.0.0.0/8." placeholder:"CIDR"`
	ProxyHeader  string         `help:"The header that these proxies write: x-forwarded-for or forwarded. By default either counts, and neither if they disagree." enum:",x-forwarded-for,forwarded" default:"" placeholder:"NAME"`

	SegmentPrefix   string `help:"Path for SDKs of Segment and RudderStack. They can also use the root." default:"/segment" placeholder:"PATH"`
	PosthogPrefix   string `help:"The same for SDKs of PostHog." default:"/posthog" placeholder:"PATH"`
	SnowplowPrefix  string `help:"The same for trackers of Snowplow." default:"/snowplow" placeholder:"PATH"`
	AmplitudePrefix string `help:"The same for Amplitude's HTTP API." default:"/amplitude" placeholder:"PATH"`
	MixpanelPrefix  string `help:"The same for Mixpanel's import API." default:"/mixpanel" placeholder:"PATH"`

	SDKPath string `help:"Path of the SDK for websites. Ad blockers may know the default. Empty: the SDK is not served." name:"sdk-path" default:"/s.js" placeholder:"PATH"`

	Geoip           string      `help:"Country database in MaxMind's format. Events then get context.country." type:"path" placeholder:"FILE"`
	PlaceholderID   []string    `help:"IDs that identify nobody and link nothing, in place of the default list: undefined, null, 0, guest and others." placeholder:"ID"`
	AllowedLateness dayDuration `help:"How long after its timestamp an event may arrive, such as 48h or 7d. No limit by default." placeholder:"TIME"`
	FutureSkew      dayDuration `help:"How far in the future a timestamp may be. Later events are stored with context.spoor.future = true." default:"5m" placeholder:"TIME"`
	LateEvents      string      `help:"What happens to later events: ${enum}." enum:"tag,dead-letter" default:"tag"`
}

// options returns the settings of the HTTP server for these flags.
func (c *ingestFlags) options() (server.Options, error) {
	o := server.Options{
		MaxConns:       c.MaxConnections,
		TrustedProxies: c.TrustedProxy,
		ProxyHeader:    c.ProxyHeader,
		PlaceholderIDs: c.PlaceholderID,
		Lateness: governance.Lateness{
			Allowed: time.Duration(c.AllowedLateness),
			Refuse:  c.LateEvents == "dead-letter",

			MaxAhead: time.Duration(c.FutureSkew),
		},
	}
	if c.MaxConnections < 1 {
		return o, fmt.Errorf("--max-connections must be at least 1, not %d", c.MaxConnections)
	}
	var err error
	if c.Geoip != "" {
		if o.Countries, err = enrich.OpenCountries(c.Geoip); err != nil {
			return o, fmt.Errorf("--geoip: %w", err)
		}
	}
	prefixes := map[string]string{
		"segment":   c.SegmentPrefix,
		"posthog":   c.PosthogPrefix,
		"snowplow":  c.SnowplowPrefix,
		"amplitude": c.AmplitudePrefix,
		"mixpanel":  c.MixpanelPrefix,
	}
	var ok bool
	o.Compat, ok = compat.Mount(prefixes, segment.Segment{}, posthog.PostHog{}, snowplow.Snowplow{},
		amplitude.Amplitude{}, mixpanel.Mixpanel{})
	if !ok {
		return o, fmt.Errorf("invalid --segment-prefix, --posthog-prefix, --snowplow-prefix, --amplitude-prefix or --mixpanel-prefix: use letters, digits and -_./, at most %d bytes, and no path below /api", compat.MaxPrefixBytes)
	}
	if c.SDKPath == "" {
		return o, nil
	}
	if o.Script, err = web.NewSDKScript(c.SDKPath, js.Script); err != nil {
		return o, fmt.Errorf("--sdk-path: %w", err)
	}
	if taken, _ := o.Compat.Find([]byte(c.SDKPath)); taken != nil {
		return o, fmt.Errorf("--sdk-path: %s is a path of the %s SDKs; choose another one", c.SDKPath, taken.Name())
	}
	return o, nil
}

// logFlags say what to log.
type logFlags struct {
	LogFormat string `help:"Format of the log on standard error: ${enum}." enum:"text,json" default:"text"`
	LogLevel  string `help:"Minimum level of log messages: ${enum}." enum:"debug,info,warn,error" default:"info"`
}

func (c *logFlags) logger(w io.Writer) *slog.Logger {
	var level slog.Level
	if err := level.UnmarshalText([]byte(c.LogLevel)); err != nil {
		level = slog.LevelInfo
	}
	opts := &slog.HandlerOptions{Level: level}
	var handler slog.Handler = slog.NewTextHandler(w, opts)
	if c.LogFormat == "json" {
		handler = slog.NewJSONHandler(w, opts)
	}
	return slog.New(newQuotaLogHandler(handler, time.Now))
}

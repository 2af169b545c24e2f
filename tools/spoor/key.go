package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"spoor/tools/internal/client"
)

// keyCmd groups the API key commands.
type keyCmd struct {
	Create keyCreateCmd `cmd:"" help:"Create an API key and print it once."`
	List   keyListCmd   `cmd:"" help:"List active API keys."`
	Rotate keyRotateCmd `cmd:"" help:"Create a second key with the same name and permissions, to replace the first."`
	Revoke keyRevokeCmd `cmd:"" help:"Revoke an API key immediately."`
}

const keysPath = "/api/keys"

// apiKey is a key, as in the API.
type apiKey struct {
	Key         string   `json:"key,omitempty"` // only in the response that created it
	ID          string   `json:"id,omitempty"`
	Name        string   `json:"name,omitempty"`
	Kind        string   `json:"kind"` // write, read, collect or admin
	Source      string   `json:"source,omitempty"`
	Made        string   `json:"made,omitempty"` // RFC 3339
	Origins     []string `json:"origins,omitempty"`
	Events      []string `json:"events,omitempty"`
	Rate        float64  `json:"rate,omitempty"`         // per second
	AddressRate float64  `json:"address_rate,omitempty"` // per second
	Static      bool     `json:"static,omitempty"`       // set on the server's command line

	Creator        string `json:"creator,omitempty"` // ID of a member
	ServerSide     bool   `json:"server_side,omitempty"`
	VerifyIdentity bool   `json:"verify_identity,omitempty"`
	IdentitySecret string `json:"identity_secret,omitempty"` // like Key
}

type keyCreateCmd struct {
	Kind           string   `help:"Permissions: ${enum}. write sends events and evaluates flags, read runs queries, collect gets the settings of a collector, admin does everything." enum:"write,read,collect,admin" required:"" placeholder:"KIND"`
	Source         string   `help:"Source name stored with the events of a write key." placeholder:"NAME"`
	Name           string   `help:"Name of the key; SOURCE-KIND by default." placeholder:"NAME"`
	Origins        []string `help:"Websites that may use the key, such as https://shop.example or https://*.shop.example; any by default." placeholder:"ORIGIN"`
	Events         []string `help:"Event names that a write key may send; * matches any text." placeholder:"PATTERN"`
	Rate           float64  `help:"Maximum events (write keys) or requests (other keys) per second." placeholder:"N"`
	AddressRate    float64  `help:"The same limit for each IP address." placeholder:"N"`
	ServerSide     bool     `help:"Let a write key evaluate server-side flags, too. Keep such a key secret."`
	VerifyIdentity bool     `help:"Let a write key accept only user IDs that your backend has signed. Prints the secret for that on a second line."`
	jsonFlag
}

// Help implements kong.HelpProvider.
func (keyCreateCmd) Help() string {
	return examples("Prints the key to standard output. The server stores only its SHA-256 hash, so it cannot be shown again. Until the first admin key exists, a server on this machine accepts requests without a key; create that one first.",
		"spoor key create --kind admin --name ops",
		"spoor key create --kind write --source web --origins https://shop.example --events 'page_*,purchase' --rate 500 --address-rate 20",
		"spoor key create --kind read --name dashboard")
}

// Run implements the command.
func (c *keyCreateCmd) Run(ctx context.Context, env *environment) error {
	return createKey(ctx, env, c.jsonFlag, apiKey{
		Name: c.Name, Kind: c.Kind, Source: c.Source, Origins: c.Origins, Events: c.Events, Rate: c.Rate,
		AddressRate: c.AddressRate, ServerSide: c.ServerSide, VerifyIdentity: c.VerifyIdentity,
	})
}

// createKey creates a key and prints it. It does not retry: nobody has seen a key whose response was lost.
func createKey(ctx context.Context, env *environment, output jsonFlag, body any) error {
	var k apiKey
	if err := env.callOnce(ctx, client.Request{Method: http.MethodPost, Path: keysPath, Body: body}, &k); err != nil {
		return err
	}
	if output.JSON {
		return json.NewEncoder(env.Stdout).Encode(k)
	}
	env.notef("%s key %s, id %s. Save it now; it is not shown again:\n", k.Kind, k.Name, k.ID)
	if err := env.printf("%s\n", k.Key); err != nil || k.IdentitySecret == "" {
		return err
	}
	env.notef("Identity secret, with which your backend signs user IDs. Never put it into a page or an app:\n")
	return env.printf("%s\n", k.IdentitySecret)
}

type keyRotateCmd struct {
	Name           string `arg:"" help:"Name of the key."`
	VerifyIdentity bool   `help:"Let the new key accept only user IDs that your backend has signed."`
	jsonFlag
}

// Help implements kong.HelpProvider.
func (keyRotateCmd) Help() string {
	return examples("The new key has the same permissions. Both work until you revoke the old one. A name can have two keys at most.",
		"spoor key rotate web-write", "spoor key list", "spoor key revoke 0f61d5a09ce24b7f")
}

// Run implements the command.
func (c *keyRotateCmd) Run(ctx context.Context, env *environment) error {
	return createKey(ctx, env, c.jsonFlag, struct {
		Rotate         string `json:"rotate"`
		VerifyIdentity bool   `json:"verify_identity,omitempty"`
	}{c.Name, c.VerifyIdentity})
}

type keyListCmd struct {
	JSON bool `help:"Print JSON, one key per line." name:"json"`
}

// Help implements kong.HelpProvider.
func (keyListCmd) Help() string {
	return examples("Lists names, permissions and limits. The keys themselves are not stored.", "spoor key list",
		"spoor key list --json | jq -r 'select(.kind == \"write\").id'")
}

// Run implements the command.
func (c *keyListCmd) Run(ctx context.Context, env *environment) error {
	var all struct {
		Keys     []apiKey
		Warnings []string // about keys that the server cannot read
	}
	if err := env.call(ctx, client.Request{Path: keysPath}, &all); err != nil {
		return err
	}
	env.warn(all.Warnings)
	if c.JSON {
		out := json.NewEncoder(env.Stdout)
		for _, k := range all.Keys {
			if err := out.Encode(k); err != nil {
				return err
			}
		}
		return nil
	}
	rows := [][]string{{"ID", "NAME", "KIND", "SOURCE", "CREATED", "RESTRICTIONS"}}
	for _, k := range all.Keys {
		rows = append(rows, []string{k.ID, printable(k.Name), k.Kind, cmp.Or(printable(k.Source), "-"), cmp.Or(k.Made, "-"), mayOf(k)})
	}
	return env.list(rows, "No API keys. Create one: spoor key create --kind admin --name ops")
}

// printable quotes a name that a terminal or a script could misread.
func printable(name string) string {
	quoted := strconv.Quote(name)
	if quoted == `"`+name+`"` && !strings.ContainsAny(name, " \t") {
		return name
	}
	return cmp.Or(quoted, "-")
}

// mayOf describes the limits of a key.
func mayOf(k apiKey) string {
	var parts []string
	if len(k.Origins) > 0 {
		parts = append(parts, "from "+strings.Join(k.Origins, ","))
	}
	if len(k.Events) > 0 {
		parts = append(parts, "events "+strings.Join(k.Events, ","))
	}
	if k.VerifyIdentity {
		parts = append(parts, "signed user IDs")
	}
	if k.ServerSide {
		parts = append(parts, "server-side")
	}
	if k.Rate > 0 {
		parts = append(parts, fmt.Sprintf("%g/s", k.Rate))
	}
	if k.AddressRate > 0 {
		parts = append(parts, fmt.Sprintf("%g/s an address", k.AddressRate))
	}
	return cmp.Or(strings.Join(parts, "; "), "-")
}

type keyRevokeCmd struct {
	ID string `arg:"" help:"Id of the key, from spoor key list."`
}

// Help implements kong.HelpProvider.
func (keyRevokeCmd) Help() string {
	return examples("The server rejects the key as soon as the command returns. Other nodes follow, and open connections end, within two seconds.",
		"spoor key revoke 0f61d5a09ce24b7f")
}

// Run implements the command.
func (c *keyRevokeCmd) Run(ctx context.Context, env *environment) error {
	return env.do(ctx, client.Request{Method: http.MethodDelete, Path: keysPath + "/" + url.PathEscape(c.ID)}, "revoked %s\n", c.ID)
}

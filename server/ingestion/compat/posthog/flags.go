package posthog

import (
	"cmp"
	"maps"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/valyala/fasthttp"

	"spoor/server/analytics/flags"
	"spoor/server/core/httpd"
	"spoor/server/ingestion/compat"
)

// flagsRequest is the body of an evaluation. Older SDKs call the token api_key.
type flagsRequest struct {
	Token            string         `json:"token"`
	APIKey           string         `json:"api_key"`
	DistinctID       string         `json:"distinct_id"`
	AnonymousID      string         `json:"$anon_distinct_id"`
	DeviceID         string         `json:"$device_id"`
	PersonProperties map[string]any `json:"person_properties"`
	Groups           map[string]any `json:"groups"`
	Keys             []string       `json:"flag_keys_to_evaluate"`
}

// The response. SDKs read flags if their version of the protocol is 2 or later, and otherwise the other two members.
type (
	flagsResponse struct {
		Flags    map[string]flagDetail `json:"flags"`
		Values   map[string]any        `json:"featureFlags"`
		Payloads map[string]string     `json:"featureFlagPayloads"`
		Failed   bool                  `json:"errorsWhileComputingFlags"`
		Request  string                `json:"requestId"`
	}
	flagDetail struct {
		Key      string       `json:"key"`
		Enabled  bool         `json:"enabled"`
		Variant  string       `json:"variant,omitzero"`
		Reason   flagReason   `json:"reason"`
		Metadata flagMetadata `json:"metadata"`
	}
	flagReason struct {
		Code        string `json:"code"`
		Description string `json:"description"`
	}
	flagMetadata struct {
		ID      int    `json:"id"`
		Version int    `json:"version"`
		Payload string `json:"payload,omitzero"`
	}
)

// reasons are PostHog's words for the reasons of flags.
var reasons = map[flags.Reason]flagReason{
	flags.Static:    {"condition_match", "Everybody has this value"},
	flags.Targeting: {"condition_match", "Because of the rules"},
	flags.Split:     {"condition_match", "Because of the rules"},
	flags.Disabled:  {"no_condition_match", "The flag is disabled"},
}

// evaluateFlags serves /flags and /decide.
func evaluateFlags(x *compat.Exchange) error {
	request := flagsRequest{}
	if x.Ctx.IsPost() {
		data, err := x.Form()
		if err != nil {
			return err
		}
		if err := json.Unmarshal(data, &request); err != nil {
			return compat.BadRequest("malformed_json", "the body is not a request for feature flags: "+err.Error())
		}
	}
	response := flagsResponse{Flags: map[string]flagDetail{}, Values: map[string]any{}, Payloads: map[string]string{}, Request: x.Host.NewID()}
	key := cmp.Or(request.Token, request.APIKey)
	var results []flags.Result
	if x.Host.HasFlags() { // without any, SDKs get the configuration without a key
		var err error
		if results, err = x.Host.EvaluateFlags(x.Ctx, []byte(key), request.DistinctID, request.attributes(), request.Keys); err != nil {
			return err
		}
	}
	for i := range results {
		response.add(&results[i])
	}
	body, err := json.Marshal(response, json.Deterministic(true))
	if err != nil {
		return err
	}
	body = append(append(append(body[:len(body)-1], ','), configOf(x)...), '}')
	return x.Answer(httpd.JSONType, body)
}

// attributes returns what the SDK knows about the person.
func (r *flagsRequest) attributes() map[string]any {
	attributes := map[string]any{}
	maps.Copy(attributes, r.PersonProperties)
	maps.Copy(attributes, r.Groups) // an account, for example
	if visitor := cmp.Or(r.AnonymousID, r.DeviceID); visitor != "" {
		attributes["anonymousId"] = visitor
	}
	return attributes
}

// add describes a flag. PostHog's are on or off, or have a variant, whose value is its payload.
func (r *flagsResponse) add(result *flags.Result) {
	if result.Err != nil { // the SDK keeps the value that it has
		r.Failed = true
		return
	}
	detail := flagDetail{Key: result.Flag, Enabled: true, Reason: reasons[result.Reason]}
	r.Values[result.Flag] = result.Variant
	switch result.Value.Kind() {
	case 't', 'f':
		detail.Enabled = result.Value.Kind() == 't'
		r.Values[result.Flag] = detail.Enabled
	default:
		detail.Variant = result.Variant
		if name, _ := jsontext.AppendQuote(nil, result.Variant); string(name) != string(result.Value) {
			detail.Metadata.Payload = string(result.Value)
			r.Payloads[result.Flag] = detail.Metadata.Payload
		}
	}
	r.Flags[result.Flag] = detail
}

// flagDefinitions returns the flags for SDKs that evaluate by themselves. PostHog divides people in another way, so only flags
// that have one value for everybody can be given. For the others, the SDK asks the server.
func flagDefinitions(x *compat.Exchange) error {
	if !x.Ctx.IsGet() {
		return compat.BadRequest("method_not_allowed", "the definitions of flags can only be read")
	}
	definitions, err := x.Host.StaticFlags(x.Ctx)
	if err != nil {
		return err
	}
	type group struct {
		Properties []string `json:"properties"`
		Percentage int      `json:"rollout_percentage"`
	}
	type filters struct {
		Groups []group `json:"groups"`
	}
	type definition struct {
		ID       int     `json:"id"`
		Key      string  `json:"key"`
		Active   bool    `json:"active"`
		Filters  filters `json:"filters"`
		AsksHost bool    `json:"ensure_experience_continuity"`
	}
	list := make([]definition, 0, len(definitions))
	for i, flag := range definitions {
		d := definition{ID: i + 1, Key: flag.Flag, Active: true, AsksHost: true, Filters: filters{[]group{{Properties: []string{}}}}}
		if kind := flag.Value.Kind(); kind == 't' || kind == 'f' {
			d.AsksHost = false
			if kind == 't' {
				d.Filters.Groups[0].Percentage = 100
			}
		}
		list = append(list, d)
	}
	body, err := json.Marshal(map[string]any{"flags": list, "group_type_mapping": map[string]string{}, "cohorts": map[string]string{}})
	if err != nil {
		return err
	}
	x.Ctx.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
	return x.Answer(httpd.JSONType, body)
}

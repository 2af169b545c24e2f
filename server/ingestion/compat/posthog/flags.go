package posthog

import (
	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/valyala/fasthttp"

	"spoor/server/analytics/flags"
	"spoor/server/core/httpd"
	"spoor/server/ingestion/compat"
)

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
	request, err := readFlagsRequest(x)
	if err != nil {
		return err
	}
	response := flagsResponse{Flags: map[string]flagDetail{}, Values: map[string]any{}, Payloads: map[string]string{}, Request: x.Host.NewID()}
	var results []flags.Result
	if x.Host.HasFlags() { // without any, SDKs get the configuration without a key
		var names []string
		_ = json.Unmarshal(request.Get("flag_keys_to_evaluate"), &names) // anything but a list asks for all
		key := request.ID("token", "api_key")                            // the second in older SDKs
		if results, err = x.Host.EvaluateFlags(x.Ctx, key, string(request.ID("distinct_id")), attributesOf(request), names); err != nil {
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

// readFlagsRequest returns the members of the body. Like those of an event, they can be null, IDs can be numbers, and PHP
// writes an empty object as [].
func readFlagsRequest(x *compat.Exchange) (compat.Object, error) {
	if !x.Ctx.IsPost() {
		return nil, nil
	}
	data, err := x.Form()
	if err != nil {
		return nil, err
	}
	data, _, rejected := compat.Repair(data)
	if rejected != nil {
		return nil, compat.BadRequest(rejected.Code, "the body is not a request for feature flags: "+rejected.Message)
	}
	return compat.Split(nil, data)
}

// attributesOf returns what the SDK knows about the person.
func attributesOf(request compat.Object) map[string]any {
	attributes := map[string]any{}
	var ofGroups flags.Groups
	_ = json.Unmarshal(request.Object("person_properties").AppendJSON(nil), &attributes) // valid, as part of the request
	_ = json.Unmarshal(request.Object("group_properties").AppendJSON(nil), &ofGroups)
	attributes[flags.GroupsAttribute] = ofGroups
	attributes["distinct_id"] = string(request.ID("distinct_id")) // only some SDKs repeat it in the properties
	for _, group := range request.Object("groups") {              // an account, for example
		if key := compat.String(group.Value); len(key) > 0 {
			attributes[string(group.Name)] = string(key)
		}
	}
	if visitor := request.ID("$anon_distinct_id", "$device_id"); visitor != nil {
		attributes["anonymousId"] = string(visitor)
	}
	return attributes
}

// asSwitch returns whether a flag is on, if that is all that PostHog's SDKs get. To them, every variant means on, so a
// disabled flag has none.
func asSwitch(result *flags.Result) (on, isSwitch bool) {
	kind := result.Value.Kind()
	return kind == 't', kind == 't' || kind == 'f' || result.Reason == flags.Disabled
}

// add describes a flag. PostHog's are on or off, or have a variant, whose value is its payload.
func (r *flagsResponse) add(result *flags.Result) {
	if result.Err != nil { // the SDK keeps the value that it has
		r.Failed = true
		return
	}
	detail := flagDetail{Key: result.Flag, Enabled: true, Reason: reasons[result.Reason]}
	r.Values[result.Flag] = result.Variant
	if on, isSwitch := asSwitch(result); isSwitch {
		detail.Enabled = on
		r.Values[result.Flag] = on
	} else {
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
		on, isSwitch := asSwitch(&flag)
		d := definition{ID: i + 1, Key: flag.Flag, Active: true, AsksHost: !isSwitch, Filters: filters{[]group{{Properties: []string{}}}}}
		if on {
			d.Filters.Groups[0].Percentage = 100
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

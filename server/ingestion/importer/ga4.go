package importer

import (
	"bytes"
	"fmt"
	"strconv"
	"time"

	"spoor/server/ingestion/compat"
)

// pageViewed is the name of page views in Spoor's own SDK.
const pageViewed = "page_viewed"

// readGA4 adds an event of the BigQuery export of Google Analytics 4. Parameters become properties, except
// those about the page, the campaign and the session, which become the context that Spoor's own SDK sends.
func readGA4(b *compat.Batch, record []byte) error {
	index, e, err := b.Open(nil, record, "the event")
	if err != nil || e == nil {
		return err
	}
	head := compat.Head{Name: e.ID("event_name"), UserID: e.ID("user_id"), AnonymousID: e.ID("user_pseudo_id")}
	if string(head.Name) == "page_view" {
		head.Name = []byte(pageViewed)
	}
	micros, err := strconv.ParseInt(string(e.ID("event_timestamp")), 10, 64)
	if err != nil {
		b.Refuse(index, nil, codeInvalidValue, fmt.Sprintf("event_timestamp is %.50q instead of microseconds since 1970",
			e.Get("event_timestamp")))
		return nil
	}
	head.Time = quote(time.UnixMicro(micros).UTC().Format(time.RFC3339Nano))

	var properties, context compat.Fields
	parameters := keyedValues(e.Get("event_params"))
	for _, place := range []struct {
		parameter string
		set       func(text []byte)
	}{
		{"page_location", func(text []byte) { context.In("page").SetString("url", text) }},
		{"page_title", func(text []byte) { context.In("page").SetString("title", text) }},
		{"page_referrer", func(text []byte) { context.SetString("referrer", text) }},
		{"ga_session_id", func(text []byte) { context.SetString("sessionId", text) }},
	} {
		if text := parameters.ID(place.parameter); len(text) > 0 {
			place.set(text)
			parameters = parameters.With(place.parameter, nil)
		}
	}
	for i := range parameters {
		properties.Copy(&parameters[i])
	}
	for _, name := range []string{"items", "event_value_in_usd"} {
		if value := e.Get(name); len(value) > len("[]") && !properties.HasValue(name) {
			properties.Set(name, value)
		}
	}
	if revenue := e.Object("ecommerce").Get("purchase_revenue"); revenue != nil && !properties.HasValue("revenue") {
		properties.Set("revenue", revenue)
	}

	campaign := e.Object("collected_traffic_source")
	context.SetString("utmSource", campaign.ID("manual_source"))
	context.SetString("utmMedium", campaign.ID("manual_medium"))
	context.SetString("campaign", campaign.ID("manual_campaign_name"))
	context.SetString("utmTerm", campaign.ID("manual_term"))
	context.SetString("utmContent", campaign.ID("manual_content"))
	device := e.Object("device")
	context.SetString("device", device.ID("category"))
	context.SetString("os", device.ID("operating_system"))
	context.SetString("locale", device.ID("language"))
	context.SetString("browser", compat.First(device.Object("web_info").ID("browser"), device.ID("browser")))
	place := e.Object("geo")
	context.SetString("country", countryCode(place.ID("country")))
	context.SetString("region", place.ID("region"))
	context.SetString("city", place.ID("city"))

	// Every event repeats the user properties. Those that it has set are enough.
	if traits := traitsSetBy(e, micros); len(traits) > 0 {
		if err := b.Identify(index, &head, traits.AppendJSON(nil), false); err != nil {
			return err
		}
	}
	return b.Event(index, &head, &properties, &context)
}

// keyedValues returns a list such as [{"key":"page","value":{"string_value":"/"}}] as an object.
func keyedValues(list []byte) compat.Object {
	var out compat.Object
	eachPair(list, func(key []byte, value compat.Object) {
		if typed := typedValue(value); len(key) > 0 && typed != nil {
			out = out.With(string(key), typed)
		}
	})
	return out
}

// eachPair calls f with the keys and values of such a list. Anything else has none.
func eachPair(list []byte, f func(key []byte, value compat.Object)) {
	_ = compat.Each(list, func(_ int, item []byte) error { // valid, as part of the record
		if pair, err := compat.Split(nil, item); err == nil {
			f(pair.ID("key"), pair.Object("value"))
		}
		return nil
	})
}

// typedValue returns the member that is set. BigQuery exports whole numbers as text.
func typedValue(value compat.Object) []byte {
	if text := value.Get("string_value"); text != nil {
		return text
	}
	for _, name := range []string{"int_value", "double_value", "float_value"} {
		if number := value.ID(name); parseNumber(string(number), "") != nil && len(number) > 0 {
			return bytes.Clone(number)
		}
	}
	return nil
}

// traitsSetBy returns the user properties that the event at a time has set.
func traitsSetBy(e compat.Object, micros int64) compat.Object {
	var traits compat.Object
	eachPair(e.Get("user_properties"), func(key []byte, value compat.Object) {
		setAt, err := strconv.ParseInt(string(value.ID("set_timestamp_micros")), 10, 64)
		if typed := typedValue(value); err == nil && setAt >= micros-time.Second.Microseconds() && typed != nil {
			traits = traits.With(string(key), typed)
		}
	})
	return traits
}

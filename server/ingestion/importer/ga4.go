package importer

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"time"

	"spoor/server/ingestion/compat"
)

// pageViewed is the name of page views in Spoor's own SDK.
const pageViewed = "page_viewed"

// cookielessPrefix begins the anonymousId of a row without any ID. Earlier versions rejected such rows.
const cookielessPrefix = "cookieless-"

var ga4Columns = columns{
	vendor: "ga4",
	properties: map[string]string{
		"items": "items", "event_value_in_usd": "event_value_in_usd", "ecommerce.transaction_id": "transaction_id",
		"ecommerce.purchase_revenue": "revenue", "ecommerce.refund_value": "refund_value",
		"ecommerce.shipping_value": "shipping_value", "ecommerce.tax_value": "tax_value",
	},
	context: map[string]string{
		"collected_traffic_source.manual_source": "utmSource", "collected_traffic_source.manual_medium": "utmMedium",
		"collected_traffic_source.manual_term": "utmTerm", "collected_traffic_source.manual_content": "utmContent",
		"collected_traffic_source.manual_campaign_name": "campaign", "geo.region": "region", "geo.city": "city",
		"device.category": "device", "device.operating_system": "os", "device.language": "locale",
	},
	skipped: []string{
		"event_name", "event_timestamp", "event_params", "user_id", "user_pseudo_id", "user_properties",
		"event_date", "event_previous_timestamp", "event_server_timestamp_offset", "event_bundle_sequence_id",
		"device.web_info.browser", "geo.country",
	},
}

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
	if len(head.UserID) == 0 && len(head.AnonymousID) == 0 {
		// The visitor has declined cookies. A common ID would be one person with the events of all such visitors.
		head.AnonymousID = append([]byte(cookielessPrefix), compat.DeriveID(idSpace, identityInGA4(e))...)
	}
	micros, err := strconv.ParseInt(string(e.ID("event_timestamp")), 10, 64)
	if err != nil {
		b.Refuse(index, nil, codeInvalidValue, fmt.Sprintf("event_timestamp is %.50q instead of microseconds since 1970",
			e.Get("event_timestamp")))
		return nil
	}
	head.Time = compat.FormatTime(time.UnixMicro(micros))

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
	device := e.Object("device")
	context.SetString("browser", compat.First(device.Object("web_info").ID("browser"), device.ID("browser")))
	context.SetString("country", countryCode(e.Object("geo").ID("country")))
	ga4Columns.sort(e, "", &properties, &context)

	// Every event repeats the user properties. The one that has set them may be in no file.
	if traits := keyedValues(e.Get("user_properties")); len(traits) > 0 {
		if err := b.Identify(index, &head, traits.AppendJSON(nil), false); err != nil {
			return err
		}
	}
	return b.Event(index, &head, &properties, &context)
}

// identityInGA4 is Mapping.identity. It leaves out what Google adds between the intraday and the daily table.
func identityInGA4(e compat.Object) []byte {
	identity := appendIdentity(nil, e, "event_name", "event_timestamp", "user_pseudo_id", "user_id", "stream_id",
		"event_bundle_sequence_id", "batch_page_id", "batch_ordering_id", "batch_event_index")
	identity = appendIdentity(identity, e.Object("ecommerce"), "transaction_id")
	parameters := keyedValues(e.Get("event_params"))
	slices.SortFunc(parameters, func(a, b compat.Member) int { return bytes.Compare(a.Name, b.Name) })
	for _, m := range parameters {
		text := compat.String(m.Value)
		if number, err := strconv.ParseFloat(string(m.Value), 64); err == nil { // 9.0 is 9
			text = strconv.AppendFloat(nil, number, 'g', -1, 64)
		}
		identity = compat.Quote(compat.Quote(identity, m.Name), text)
	}
	for _, item := range compat.Objects(e.Get("items")) {
		identity = appendIdentity(identity, item, "item_id", "item_name", "item_variant", "quantity")
	}
	return identity
}

// keyedValues returns a list such as [{"key":"page","value":{"string_value":"/"}}] as an object.
func keyedValues(list []byte) compat.Object {
	var out compat.Object
	for _, pair := range compat.Objects(list) {
		if key, typed := pair.ID("key"), typedValue(pair.Object("value")); len(key) > 0 && typed != nil {
			out = out.With(string(key), typed)
		}
	}
	return out
}

// typedValue returns the member that is set. BigQuery exports whole numbers as text.
func typedValue(value compat.Object) []byte {
	number := compat.First(value.Get("int_value"), value.Get("double_value"), value.Get("float_value"))
	if text := compat.String(number); len(text) > 0 && parseJSON(string(text)).IsValid() {
		number = text
	}
	return compat.First(value.Get("string_value"), number)
}

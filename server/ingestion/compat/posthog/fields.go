package posthog

import "spoor/server/ingestion/compat"

// sorting assigns properties.
var sorting = compat.Sorting{Context: contextOf, Dropped: dropped, NullDropped: clickIDs}

// contextOf maps properties to members of the context, with the same names for all protocols. All
// other properties remain properties.
var contextOf = map[string][2]string{
	"$current_url":         {"page", "url"},
	"$pathname":            {"page", "path"},
	"$host":                {"page", "host"},
	"$title":               {"page", "title"},
	"$referrer":            {"page", "referrer"},
	"$referring_domain":    {"page", "referringDomain"},
	"$session_id":          {"", "sessionId"},
	"$window_id":           {"", "windowId"},
	"$pageview_id":         {"page", "viewId"},
	"$lib":                 {"library", "name"},
	"$lib_version":         {"library", "version"},
	"$os":                  {"os", "name"},
	"$os_name":             {"os", "name"},
	"$os_version":          {"os", "version"},
	"$browser":             {"browser", "name"},
	"$browser_version":     {"browser", "version"},
	"$browser_language":    {"", "locale"},
	"$locale":              {"", "locale"},
	"$timezone":            {"", "timezone"},
	"$timezone_offset":     {"", "timezoneOffset"},
	"$raw_user_agent":      {"", "userAgent"},
	"$user_agent":          {"", "userAgent"},
	"$useragent":           {"", "userAgent"},
	"$ip":                  {"", "ip"},
	"$device_type":         {"device", "type"},
	"$device_id":           {"device", "id"},
	"$device":              {"device", "name"},
	"$device_name":         {"device", "name"},
	"$device_model":        {"device", "model"},
	"$device_manufacturer": {"device", "manufacturer"},
	"$screen_width":        {"screen", "width"},
	"$screen_height":       {"screen", "height"},
	"$viewport_width":      {"viewport", "width"},
	"$viewport_height":     {"viewport", "height"},
	"$app_name":            {"app", "name"},
	"$app_version":         {"app", "version"},
	"$app_build":           {"app", "build"},
	"$app_namespace":       {"app", "namespace"},
	"$network_carrier":     {"network", "carrier"},
	"$network_wifi":        {"network", "wifi"},
	"utm_source":           {"campaign", "source"},
	"utm_medium":           {"campaign", "medium"},
	"utm_campaign":         {"campaign", "name"},
	"utm_term":             {"campaign", "term"},
	"utm_content":          {"campaign", "content"},
}

// dropped are properties about the transport, and those that are stored elsewhere.
var dropped = map[string]bool{
	"token": true, "api_key": true, "distinct_id": true, "$distinct_id": true, "$insert_id": true, "$time": true,
	"$set": true, "$set_once": true, "$unset": true, "$is_identified": true, "$process_person_profile": true,
	"$user_id": true, "$lib_rate_limit_remaining_tokens": true, "$sent_at": true, "$geoip_disable": true,
	"$config_defaults": true, "$cookieless_mode": true, "$sdk_debug_retry_queue_size": true,
}

// clickIDs are properties that posthog-js sends with every event and that are usually null. They
// are dropped if null.
var clickIDs = map[string]bool{
	"li_fat_id": true, "gad_source": true, "mc_cid": true, "gclid": true, "gclsrc": true, "dclid": true, "gbraid": true,
	"wbraid": true, "fbclid": true,
	"msclkid": true, "twclid": true, "igshid": true, "ttclid": true, "rdt_cid": true, "epik": true, "qclid": true,
	"sccid": true, "oppref": true,
	"bfcid": true, "irclid": true, "_kx": true,
}

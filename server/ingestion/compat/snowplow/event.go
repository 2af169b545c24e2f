package snowplow

import (
	"bytes"
	"strconv"
	"strings"

	"github.com/valyala/fasthttp"

	"spoor/engine/event"
	"spoor/server/ingestion/compat"
)

// params are the known parameters of an event, as strings.
type params map[string][]byte

// known maps the bytes of these parameters to their names.
var known = func() map[string]string {
	names := map[string]string{}
	for _, name := range strings.Fields("e eid aid p tna tv sid vid url page refr lang tz ua cs ip res vp uid duid nuid tnuid ttm dtm stm ue_pr ue_px co cx " +
		"pp_mix pp_max pp_miy pp_may se_ca se_ac se_la se_pr se_va " +
		"tr_id tr_af tr_tt tr_tx tr_sh tr_cu tr_ci tr_st tr_co ti_id ti_sk ti_nm ti_ca ti_pr ti_qu ti_cu") {
		names[name] = name
	}
	return names
}()

// read reads the parameters from a JSON object, whose values are strings or numbers.
func (p params) read(o compat.Object) {
	clear(p)
	for i := range o {
		if text := compat.String(o[i].Value); len(text) > 0 {
			if name, ok := known[string(o[i].Name)]; ok {
				p[name] = text
			}
		}
	}
}

// query reads the parameters from a URL query.
func (p params) query(args *fasthttp.Args) {
	clear(p)
	for key, value := range args.All() {
		name, ok := known[string(key)]
		if !ok || len(value) == 0 {
			continue
		}
		p[name] = event.ValidString(value) // pages in Latin-1 send %E4
	}
}

// contextParams are the parameters that are copied to the context.
var contextParams = []struct{ param, path string }{
	{"p", "platform"},
	{"aid", "app.id"},
	{"tna", "tracker.namespace"},
	{"tv", "library.name"},
	{"sid", "sessionId"},
	{"url", "page.url"},
	{"page", "page.title"},
	{"refr", "page.referrer"},
	{"lang", "locale"},
	{"tz", "timezone"},
	{"ua", "userAgent"},
	{"cs", "charset"},
}

// add adds the event in c.params.
func (c *collecting) add(index int) error {
	p := c.params
	c.props.Reset()
	c.about.Reset()
	head := compat.Head{ID: p["eid"], UserID: p["uid"], AnonymousID: c.device()}
	at := compat.First(p["ttm"], p["dtm"])
	head.Time = compat.EventTime(compat.Quote(nil, at))
	head.SentAt, _ = compat.Time(compat.Quote(nil, p["stm"])) // only used to correct clocks
	if rej := c.kind(&head); rej != nil {
		c.batch.Refuse(index, head.ID, rej.Code, rej.Message)
		return nil
	}
	if rej := c.contextOf(); rej != nil {
		c.batch.Refuse(index, head.ID, rej.Code, rej.Message)
		return nil
	}
	return c.batch.Event(index, &head, &c.props, &c.about)
}

// device returns the anonymousId: the id of the browser, the cookie or the session. An event
// without any, from a tracker without storage, gets a new id.
func (c *collecting) device() []byte {
	p := c.params
	if c.quiet {
		if len(p["uid"]) > 0 {
			return nil
		}
		return compat.First(p["sid"], p["eid"])
	}
	if id := compat.First(p["duid"], p["tnuid"], p["nuid"]); id != nil {
		return id
	}
	if len(p["uid"]) > 0 {
		return nil // a server-side tracker uses one cookie for all users
	}
	return []byte(c.network)
}

// kind determines the name and the properties of the event.
func (c *collecting) kind(head *compat.Head) *event.Reject {
	p := c.params
	text := func(name, param string) { c.props.SetString(name, p[param]) }
	number := func(name, param string) {
		if v, err := strconv.ParseFloat(string(p[param]), 64); err == nil && v-v == 0 {
			c.props.Set(name, strconv.AppendFloat(nil, v, 'g', -1, 64))
		} else {
			text(name, param)
		}
	}
	switch string(p["e"]) {
	case "pv":
		head.Name = []byte("page_viewed")
	case "pp":
		head.Name = []byte("page_ping")
		for _, n := range [][2]string{{"minX", "pp_mix"}, {"maxX", "pp_max"}, {"minY", "pp_miy"}, {"maxY", "pp_may"}} {
			number(n[0], n[1])
		}
	case "se":
		head.Name = p["se_ac"]
		text("category", "se_ca")
		text("action", "se_ac")
		text("label", "se_la")
		text("property", "se_pr")
		number("value", "se_va")
	case "tr":
		head.Name = []byte("transaction")
		text("orderId", "tr_id")
		text("affiliation", "tr_af")
		number("total", "tr_tt")
		number("tax", "tr_tx")
		number("shipping", "tr_sh")
		text("currency", "tr_cu")
		text("city", "tr_ci")
		text("state", "tr_st")
		text("country", "tr_co")
	case "ti":
		head.Name = []byte("transaction_item")
		text("orderId", "ti_id")
		text("sku", "ti_sk")
		text("name", "ti_nm")
		text("category", "ti_ca")
		number("price", "ti_pr")
		number("quantity", "ti_qu")
		text("currency", "ti_cu")
	case "ue":
		return c.selfDescribing(head)
	default:
		return &event.Reject{Code: "unknown_type", Message: "parameter e must be pv, pp, se, ue, tr or ti"}
	}
	return nil
}

// selfDescribing reads a self-describing event.
func (c *collecting) selfDescribing(head *compat.Head) *event.Reject {
	data, rej := c.encoded("ue_pr", "ue_px")
	if rej != nil {
		return rej
	}
	if data == nil {
		return &event.Reject{Code: event.CodeMissingName, Message: "a self-describing event needs ue_pr or ue_px"}
	}
	outer, _ := compat.Split(nil, data) // anything but an object has no data
	inner := outer.Object("data")
	schema := inner.ID("schema")
	if head.Name = schemaName(schema); len(head.Name) == 0 {
		return &event.Reject{
			Code:    event.CodeMissingName,
			Message: "a self-describing event needs a schema like iglu:vendor/name/jsonschema/1-0-0",
		}
	}
	c.props.Base(inner.Get("data"))
	c.about.SetString("schema", schema)
	return nil
}

// encoded returns the JSON of a parameter, which may be base64 in another parameter.
func (c *collecting) encoded(plain, packed string) ([]byte, *event.Reject) {
	data := c.params[plain]
	if text := c.params[packed]; len(data) == 0 && len(text) > 0 {
		if data = compat.FromBase64(text); data == nil {
			return nil, &event.Reject{Code: event.CodeMalformed, Message: packed + " is no base64"}
		}
	}
	if len(data) == 0 {
		return nil, nil
	}
	data, rej := c.batch.Repair(data)
	if rej != nil {
		rej.Message = plain + " or " + packed + ": " + rej.Message
		return nil, rej
	}
	return data, nil
}

// schemaName returns the name in iglu:vendor/name/format/version.
func schemaName(schema []byte) []byte {
	parts := strings.Split(strings.TrimPrefix(string(schema), "iglu:"), "/")
	if len(parts) != 4 {
		return nil
	}
	return []byte(parts[1])
}

// contextOf sets the context.
func (c *collecting) contextOf() *event.Reject {
	p := c.params
	for _, f := range contextParams {
		if len(p[f.param]) > 0 {
			c.about.SetPath(f.path, compat.Quote(nil, p[f.param]))
		}
	}
	if !c.quiet {
		c.about.SetString("ip", p["ip"])
	}
	if n, err := strconv.Atoi(string(p["vid"])); err == nil {
		c.about.Set("sessionIndex", strconv.AppendInt(nil, int64(n), 10))
	}
	c.size("screen", p["res"])
	c.size("viewport", p["vp"])
	return c.entities()
}

// size parses a width and a height such as 1920x1080.
func (c *collecting) size(name string, text []byte) {
	w, h, ok := strings.Cut(string(text), "x")
	width, werr := strconv.ParseUint(w, 10, 31)
	height, herr := strconv.ParseUint(h, 10, 31)
	if ok && werr == nil && herr == nil {
		in := c.about.In(name)
		in.Set("width", strconv.AppendUint(nil, width, 10))
		in.Set("height", strconv.AppendUint(nil, height, 10))
	}
}

// entities adds the entities of an event to context.entities by schema name: an object, or an array
// if several have the same name.
func (c *collecting) entities() *event.Reject {
	data, rej := c.encoded("co", "cx")
	if rej != nil || data == nil {
		return rej
	}
	outer, _ := compat.Split(nil, data) // anything but an object has no data
	list := outer.Get("data")
	if list == nil {
		return nil
	}
	var names []string
	byName := map[string][][]byte{}
	err := compat.Each(list, func(_ int, item []byte) error {
		entity, err := compat.Split(nil, item)
		name := string(schemaName(entity.ID("schema")))
		if err != nil || name == "" || len(entity.Get("data")) == 0 {
			return errEntity
		}
		if byName[name] == nil {
			names = append(names, name)
		}
		byName[name] = append(byName[name], entity.Get("data"))
		return nil
	})
	if err != nil {
		return &event.Reject{Code: event.CodeMalformed, Message: "co or cx: " + err.Error()}
	}
	for _, name := range names {
		value := byName[name][0]
		if len(byName[name]) > 1 {
			value = append(append([]byte{'['}, bytes.Join(byName[name], []byte{','})...), ']')
		}
		c.about.In("entities").Set(name, value)
	}
	return nil
}

var errEntity = compat.BadRequest(event.CodeMalformed,
	"an entity must be an object with data and a schema like iglu:vendor/name/jsonschema/1-0-0")

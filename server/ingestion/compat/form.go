package compat

import (
	"bytes"
	"encoding/base64"
	"strings"

	"spoor/engine/event"
	"spoor/server/core/httpd/decompress"
)

// Form returns the JSON of a request in any of the formats that clients of PostHog and Mixpanel
// have used: JSON, gzip, base64 of either, or a form with any of these in the field data, which a
// GET request has in its query. The format is detected from the content, not from headers or
// parameters.
func (x *Exchange) Form() ([]byte, error) {
	data, err := x.Body()
	if err != nil || x.form != nil {
		return data, err
	}
	if len(data) == 0 {
		data = bytes.Clone(x.Ctx.QueryArgs().Peek("data"))
	} else if isForm(data) {
		x.fields.ParseBytes(data)
		data = bytes.Clone(x.fields.Peek("data")) // at most as large as the body
		x.fields.Del("data")
	}
	if !jsonOf(data) {
		if data = FromBase64(bytes.TrimSpace(data)); len(data) == 0 {
			return nil, BadRequest(event.CodeMalformed, "the body must be JSON, optionally with gzip or base64, or a form with JSON in the field data")
		}
	}
	if decompress.DetectEncoding(data) != decompress.Identity {
		data, err = x.hold(x.Host.Inflate(data))
	}
	x.form = bytes.TrimPrefix(data, []byte("\xef\xbb\xbf"))
	return x.form, err
}

// Param returns a parameter of the query or, after Form, a field of the form.
func (x *Exchange) Param(name string) []byte {
	if value := x.Ctx.QueryArgs().Peek(name); len(value) > 0 {
		return value
	}
	return x.fields.Peek(name)
}

// isForm reports whether a body is a form. Neither JSON nor base64 starts like one.
func isForm(data []byte) bool {
	head := data[:min(len(data), maxFieldsBefore)]
	return bytes.HasPrefix(head, []byte("data=")) || head[0] != '{' && head[0] != '[' &&
		bytes.Contains(head, []byte("&data="))
}

// maxFieldsBefore limits the bytes of other fields before data.
const maxFieldsBefore = 512

// toURLAlphabet converts base64. A space is an unescaped plus in a form.
var toURLAlphabet = strings.NewReplacer("+", "-", " ", "-", "/", "_")

// FromBase64 decodes either alphabet, with or without padding. It returns nil for anything else.
func FromBase64(text []byte) []byte {
	data, err := base64.RawURLEncoding.DecodeString(toURLAlphabet.Replace(strings.TrimRight(string(text), "=")))
	if err != nil {
		return nil
	}
	return data
}

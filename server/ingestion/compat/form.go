package compat

import (
	"bytes"
	"encoding/base64"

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
		data, err = fromBase64(data)
	}
	if err == nil && decompress.DetectEncoding(data) != decompress.Identity {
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

func fromBase64(data []byte) ([]byte, error) {
	data = bytes.ReplaceAll(bytes.TrimSpace(data), []byte(" "), []byte("+")) // an unescaped plus in a form
	data = bytes.TrimRight(data, "=")
	for _, coding := range []*base64.Encoding{base64.RawStdEncoding, base64.RawURLEncoding} {
		out := make([]byte, coding.DecodedLen(len(data)))
		if n, err := coding.Decode(out, data); err == nil && n > 0 {
			return out[:n], nil
		}
	}
	return nil, BadRequest(event.CodeMalformed, "the body must be JSON, optionally with gzip or base64, or a form with JSON in the field data")
}

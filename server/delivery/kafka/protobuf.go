package kafka

import (
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
)

// protobufSchema is the schema of records with a registry and schema=protobuf.
const protobufSchema = `syntax = "proto3";
package spoor;

message Event {
  string event_id = 1;
  string event_name = 2;
  string timestamp = 3;  // RFC 3339
  string received_at = 4;  // RFC 3339
  optional string user_id = 5;
  optional string anonymous_id = 6;
  optional string person = 7;
  optional string source = 8;
  string properties = 9;  // JSON
  string context = 10;  // JSON
}
`

// appendProtobuf appends the message Event of protobufSchema.
func appendProtobuf(dst []byte, e *eventRecord) ([]byte, error) {
	text := func(number protowire.Number, value string) {
		if !utf8.ValidString(value) {
			value = string([]rune(value))
		}
		dst = protowire.AppendString(protowire.AppendTag(dst, number, protowire.BytesType), value)
	}
	text(1, e.EventID)
	text(2, e.EventName)
	text(3, e.Timestamp)
	text(4, e.ReceivedAt)
	for i, value := range []*string{e.UserID, e.AnonymousID, e.Person, e.Source} {
		if value != nil {
			text(protowire.Number(5+i), *value)
		}
	}
	text(9, string(e.Properties))
	text(10, string(e.Context))
	return dst, nil
}

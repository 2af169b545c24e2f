package kafka

import "github.com/twmb/avro"

// avroSchema is the schema of records with a registry. Properties differ from event to event, so they are JSON.
const avroSchema = `{"type":"record","name":"Event","namespace":"spoor","fields":[
	{"name":"eventId","type":"string"},
	{"name":"eventName","type":"string"},
	{"name":"timestamp","type":"string","doc":"RFC 3339"},
	{"name":"receivedAt","type":"string","default":"","doc":"RFC 3339"},
	{"name":"userId","type":["null","string"],"default":null},
	{"name":"anonymousId","type":["null","string"],"default":null},
	{"name":"person","type":["null","string"],"default":null},
	{"name":"source","type":["null","string"],"default":null},
	{"name":"properties","type":"string","default":"{}","doc":"JSON"},
	{"name":"context","type":"string","default":"{}","doc":"JSON"}]}`

// newAvroAppender returns what appends a record of avroSchema.
func newAvroAppender() (func(dst []byte, e *eventRecord) ([]byte, error), error) {
	schema, err := avro.Parse(avroSchema)
	if err != nil {
		return nil, err
	}
	return func(dst []byte, e *eventRecord) ([]byte, error) {
		return schema.AppendEncode(dst, map[string]any{
			"eventId": e.EventID, "eventName": e.EventName, "timestamp": e.Timestamp, "receivedAt": e.ReceivedAt,
			"userId": e.UserID, "anonymousId": e.AnonymousID, "person": e.Person, "source": e.Source,
			"properties": string(e.Properties), "context": string(e.Context),
		})
	}, nil
}

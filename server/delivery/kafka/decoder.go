package kafka

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/bufbuild/protocompile"
	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// Decoder translates messages that have a schema in a registry to JSON. It is not safe for concurrent use.
type Decoder struct {
	registry *sr.Client
	schemas  map[int]*decoding
}

// decoding decodes the messages of a schema.
type decoding struct {
	avro *avro.Schema                // nil: Protobuf
	file protoreflect.FileDescriptor // of Protobuf
}

const (
	maxSchemas = 1000
	// maxReferences is how many other schemas one can import, with those that they import.
	maxReferences = 100
	// maxNesting is how deep a Protobuf message can be in others.
	maxNesting = 16
	schemaFile = "schema.proto"
)

// ErrRegistry is wrapped if the registry gives no schema. The message may be fine.
var ErrRegistry = errors.New("cannot get the schema of a message")

// NewDecoder returns a decoder for a topic with a schema registry.
func NewDecoder(from *Address, dial Dial) (*Decoder, error) {
	registry, err := newRegistry(from, dial)
	if err != nil {
		return nil, err
	}
	return &Decoder{registry: registry, schemas: map[int]*decoding{}}, nil
}

// JSON returns a message as JSON. Messages without a schema are JSON already.
func (d *Decoder) JSON(ctx context.Context, message []byte) ([]byte, error) {
	if len(message) == 0 || message[0] != 0 {
		return message, nil
	}
	var header sr.ConfluentHeader
	id, value, err := header.DecodeID(message)
	if err != nil {
		return nil, errors.New("the message has no valid ID of a schema")
	}
	schema := d.schemas[id]
	if schema == nil {
		if schema, err = d.fetch(ctx, id); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrRegistry, err)
		}
		if len(d.schemas) >= maxSchemas {
			clear(d.schemas)
		}
		d.schemas[id] = schema
	}
	if schema.avro != nil {
		var record any
		if _, err := schema.avro.Decode(value, &record); err != nil {
			return nil, fmt.Errorf("the message does not match its Avro schema %d: %w", id, err)
		}
		out, err := json.Marshal(record, jsontext.AllowInvalidUTF8(true))
		return unpack(out), err
	}
	index, value, err := header.DecodeIndex(value, maxNesting)
	if err != nil {
		return nil, fmt.Errorf("the message does not match its Protobuf schema %d: %w", id, err)
	}
	kind := messageAt(schema.file, index)
	if kind == nil {
		return nil, fmt.Errorf("the Protobuf schema %d has no message %v", id, index)
	}
	record := dynamicpb.NewMessage(kind)
	if err := proto.Unmarshal(value, record); err != nil {
		return nil, fmt.Errorf("the message does not match its Protobuf schema %d: %w", id, err)
	}
	out, err := protojson.Marshal(record)
	return unpack(out), err
}

// messageAt returns a message by its index, which has one number for each level of nesting.
func messageAt(file protoreflect.FileDescriptor, index []int) protoreflect.MessageDescriptor {
	var found protoreflect.MessageDescriptor
	list := file.Messages()
	for _, i := range index {
		if i < 0 || i >= list.Len() {
			return nil
		}
		found = list.Get(i)
		list = found.Messages()
	}
	return found
}

func (d *Decoder) fetch(ctx context.Context, id int) (*decoding, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	schema, err := d.registry.SchemaByID(ctx, id)
	if err != nil {
		return nil, err
	}
	switch schema.Type {
	case sr.TypeAvro:
		if len(schema.References) > 0 {
			return nil, errors.New("an Avro schema that refers to others is not supported")
		}
		parsed, err := avro.Parse(schema.Schema)
		return &decoding{avro: parsed}, err
	case sr.TypeProtobuf:
		files := map[string]string{schemaFile: schema.Schema}
		if err := d.addReferences(ctx, files, schema.References); err != nil {
			return nil, err
		}
		compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(&protocompile.SourceResolver{
			Accessor: protocompile.SourceAccessorFromMap(files),
		})}
		compiled, err := compiler.Compile(ctx, schemaFile)
		if err != nil {
			return nil, err
		}
		return &decoding{file: compiled[0]}, nil
	}
	return nil, fmt.Errorf("schemas of the type %s are not supported; use Avro, Protobuf, or JSON without a schema", schema.Type)
}

// addReferences adds the files that a Protobuf schema imports.
func (d *Decoder) addReferences(ctx context.Context, files map[string]string, references []sr.SchemaReference) error {
	for _, r := range references {
		if _, isKnown := files[r.Name]; isKnown {
			continue
		}
		if len(files) > maxReferences {
			return fmt.Errorf("the schema imports more than %d others", maxReferences)
		}
		found, err := d.registry.SchemaByVersion(ctx, r.Subject, r.Version)
		if err != nil {
			return err
		}
		files[r.Name] = found.Schema.Schema
		if err := d.addReferences(ctx, files, found.References); err != nil {
			return err
		}
	}
	return nil
}

// unpack replaces properties and context that are texts with JSON, as in Spoor's own records, by their objects.
func unpack(event []byte) []byte {
	if !bytes.Contains(event, []byte(`"{`)) {
		return event
	}
	var members map[string]jsontext.Value
	if json.Unmarshal(event, &members) != nil {
		return event
	}
	for _, name := range []string{"properties", "context"} {
		var text string
		if json.Unmarshal(members[name], &text) == nil && jsontext.Value(text).IsValid() {
			members[name] = jsontext.Value(text)
		}
	}
	if out, err := json.Marshal(members); err == nil {
		return out
	}
	return event
}

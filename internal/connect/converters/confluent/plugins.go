package confluent

import (
	"errors"
	"slices"

	"github.com/moldau/moldau/connect"
)

// Plugins returns the three converters.
func Plugins() []connect.Plugin {
	return []connect.Plugin{
		plugin("avro.AvroConverter", "Avro", avroSettings, newAvro),
		plugin("protobuf.ProtobufConverter", "Protobuf", protobufSettings, newProtobuf),
		plugin("json.JsonSchemaConverter", "JSON with JSON Schema", jsonSettings, newJSON),
	}
}

func plugin(class, what string, own connect.Settings, newFormat func(connect.Config) format) connect.Plugin {
	return connect.Plugin{
		Class:    "io.confluent.connect." + class,
		Doc:      "Reads and writes " + what + ", and keeps the schemas in a schema registry.",
		Settings: slices.Concat(commonSettings, own),
		Ignored:  ignoredNames(),
		NewConverter: func(cfg connect.Config, part connect.Part) (connect.Converter, error) {
			if part == connect.PartHeader {
				return nil, errors.New("this converter is for keys and values, not for headers")
			}
			return newConverter(cfg, part, newFormat(cfg))
		},
	}
}

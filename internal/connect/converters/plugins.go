package converters

import "github.com/moldau/moldau/connect"

const kafka = "org.apache.kafka.connect."

// Plugins returns the converters: Kafka's and Debezium's under their class names, and TextClass.
func Plugins() []connect.Plugin {
	return append([]connect.Plugin{
		{
			Class:        kafka + "json.JsonConverter",
			Doc:          "Reads and writes JSON, either plain or in an envelope that holds a schema and a payload.",
			Settings:     jsonSettings,
			NewConverter: newJSONConverter,
		},
		{
			Class:        kafka + "storage.StringConverter",
			Doc:          "Reads text, and writes any value as text.",
			Settings:     stringSettings,
			NewConverter: newStringConverter,
		},
		{
			Class:        TextClass,
			Doc:          "Reads text, and writes strings and bytes as they are and other data as JSON without a schema. It is the default of `moldau dev`.",
			NewConverter: func(connect.Config, connect.Part) (connect.Converter, error) { return textConverter{}, nil },
		},
		binaryDataPlugin(),
		stateless("converters.ByteArrayConverter", "Passes bytes on unchanged.", bytesConverter{}),
		stateless("storage.SimpleHeaderConverter",
			"Writes any value as text, and recognizes numbers, booleans, times, arrays and maps in text. It is the default for headers.",
			headerConverter{}),
	}, numberPlugins()...)
}

func stateless(class, doc string, c connect.Converter) connect.Plugin {
	return connect.Plugin{
		Class:        kafka + class,
		Doc:          doc,
		NewConverter: func(connect.Config, connect.Part) (connect.Converter, error) { return c, nil },
	}
}

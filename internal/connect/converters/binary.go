package converters

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/values"
)

const delegateSetting = "delegate.converter.type"

func binaryDataPlugin() connect.Plugin {
	return connect.Plugin{
		Class:   "io.debezium.converters.BinaryDataConverter",
		Aliases: []string{"io.debezium.converters.ByteBufferConverter"},
		Doc:     "Passes bytes on unchanged, such as an outbox's payloads, and writes other data, such as heartbeats, with another converter.",
		Settings: connect.Settings{
			{Name: delegateSetting, Doc: "The full class name of one of Kafka's converters, for data other than bytes. Without it, such data is an error."},
			{Name: delegateSetting + ".*", Doc: "The settings of that converter."},
		},
		NewConverter: newBinaryDataConverter,
	}
}

// binaryDataConverter reads as a bytesConverter does.
type binaryDataConverter struct {
	bytesConverter
	delegate connect.Converter // nil if there is none
}

func newBinaryDataConverter(cfg connect.Config, part connect.Part) (connect.Converter, error) {
	class := cfg[delegateSetting]
	if class == "" {
		return binaryDataConverter{}, nil
	}
	all := Plugins()
	i := slices.IndexFunc(all, func(p connect.Plugin) bool { return p.Class == class })
	if i < 0 {
		return nil, &connect.SettingError{Name: delegateSetting, Err: fmt.Errorf("%q cannot be a delegate; use one such as %sjson.JsonConverter", class, kafka)}
	}
	var delegate connect.Converter
	own, err := all[i].Settings.Parse(cfg.Under(delegateSetting + "."))
	if err == nil {
		delegate, err = all[i].NewConverter(own, part)
	}
	if e, ok := errors.AsType[*connect.SettingError](err); ok {
		err = &connect.SettingError{Name: delegateSetting + "." + e.Name, Err: e.Err}
	}
	return binaryDataConverter{delegate: delegate}, err
}

func (c binaryDataConverter) Encode(ctx context.Context, topic string, d connect.Data) ([]byte, error) {
	switch _, isBytes := d.Value.([]byte); {
	case isBytes || d.Value == nil:
		return c.bytesConverter.Encode(ctx, topic, connect.Data{Value: d.Value})
	case c.delegate == nil:
		return nil, fmt.Errorf("the converter writes only bytes, not %s; set %s to a converter for other data", values.TypeName(d.Value), delegateSetting)
	}
	return c.delegate.Encode(ctx, topic, d)
}

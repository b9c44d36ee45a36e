package transforms

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect"
)

const kafka = "org.apache.kafka.connect.transforms."

// Plugins returns the transforms and predicates. Kafka's have Kafka's class names.
func Plugins() []connect.Plugin {
	return slices.Concat(
		castPlugins(), extractFieldPlugins(), flattenPlugins(), hoistFieldPlugins(), insertFieldPlugins(),
		maskFieldPlugins(), replaceFieldPlugins(), setSchemaMetadataPlugins(), timestampConverterPlugins(),
		headerPlugins(), routerPlugins(), predicatePlugins(), expressionPlugins(),
		[]connect.Plugin{valueToKeyPlugin(), filterPlugin()},
	)
}

// A side selects the key or the value of a record.
type side func(*connect.Record) *connect.Data

func keySide(r *connect.Record) *connect.Data   { return &r.Key }
func valueSide(r *connect.Record) *connect.Data { return &r.Value }

// An edit returns what replaces d, the key or the value of r.
type edit func(r *connect.Record, d connect.Data) (connect.Data, error)

// keyAndValue returns the $Key and $Value variants of a transform. In doc, SIDE stands for the word
// "key" or "value".
func keyAndValue(name, doc string, settings connect.Settings, newEdit func(connect.Config) (edit, error)) []connect.Plugin {
	variant := func(suffix string, of side) connect.Plugin {
		return connect.Plugin{
			Class:    kafka + name + "$" + suffix,
			Doc:      strings.ReplaceAll(doc, "SIDE", strings.ToLower(suffix)),
			Settings: settings,
			NewTransform: func(cfg connect.Config) (connect.Transform, error) {
				e, err := newEdit(cfg)
				if err != nil {
					return nil, err
				}
				return e.on(of), nil
			},
		}
	}
	return []connect.Plugin{variant("Key", keySide), variant("Value", valueSide)}
}

func (e edit) on(of side) connect.Transform {
	return change(func(r *connect.Record) error {
		d, err := e(r, *of(r))
		if err == nil {
			*of(r) = d
		}
		return err
	})
}

// A change is a transform that drops no record.
type change func(*connect.Record) error

func (c change) Apply(_ context.Context, r *connect.Record) (bool, error) {
	err := c(r)
	return err == nil, err
}

// A dropUnless is a transform that changes no record.
type dropUnless func(*connect.Record) (keep bool, err error)

func (d dropUnless) Apply(_ context.Context, r *connect.Record) (bool, error) { return d(r) }

func filterPlugin() connect.Plugin {
	return connect.Plugin{
		Class: kafka + "Filter",
		Doc:   "Drops every record. With a predicate, it drops the records that match.",
		NewTransform: func(connect.Config) (connect.Transform, error) {
			return dropUnless(func(*connect.Record) (bool, error) { return false, nil }), nil
		},
	}
}

// requiredList defines a list that must have an element.
func requiredList(name, doc string) connect.Setting {
	return connect.Setting{Name: name, Type: connect.SettingList, Required: true, Doc: doc, Check: func(value string) error {
		if strings.Trim(value, ", \t") == "" {
			return fmt.Errorf("%q has no elements", value)
		}
		return nil
	}}
}

func settingError(name, format string, args ...any) error {
	return &connect.SettingError{Name: name, Err: fmt.Errorf(format, args...)}
}

package kafkakinds

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/apply/manifest"
	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/client/admin"
)

// convertUnits replaces values such as 7d by plain numbers. at is the place of the configs.
func convertUnits(at manifest.Position, configs manifest.Configs) error {
	for _, name := range slices.Sorted(maps.Keys(configs)) {
		plain, err := settings.ConvertUnit(name, configs[name])
		if err != nil {
			return at.Of(name).Errorf("%w", err)
		}
		configs[name] = plain
	}
	return nil
}

// normalValue returns the same text for all values that a broker parses to the same.
func normalValue(of kmsg.ConfigType, value string) string {
	value = strings.TrimSpace(value)
	switch of {
	case kmsg.ConfigTypeBoolean:
		return strings.ToLower(value)
	case kmsg.ConfigTypeShort, kmsg.ConfigTypeInt, kmsg.ConfigTypeLong:
		if n, err := strconv.ParseInt(value, 10, 64); err == nil {
			return strconv.FormatInt(n, 10)
		}
	case kmsg.ConfigTypeDouble:
		if n, err := strconv.ParseFloat(value, 64); err == nil {
			return numberText(n)
		}
	case kmsg.ConfigTypeList:
		return strings.Join(slices.Compact(settings.SplitList(value)), ",")
	}
	return value
}

func numberText(n float64) string { return strconv.FormatFloat(n, 'f', -1, 64) }

// isOperational reports whether a config is the state of a move or a drain. Removing it would undo
// what an operator is doing, so it is left alone unless a file sets it.
func isOperational(kind admin.ResourceKind, name string) bool {
	return kind != admin.ClusterResource && (strings.Contains(name, "replication.throttled.") ||
		name == "replica.alter.log.dirs.io.max.bytes.per.second" || name == "cordoned.log.dirs" || name == "drained.log.dirs")
}

// managedValues returns the overrides that the sections topics and configs are in charge of.
func managedValues(c *apply.Cluster, kind admin.ResourceKind, live admin.Overrides, wanted manifest.Configs) map[string]string {
	values := make(map[string]string)
	for name, value := range live.Values {
		_, set := wanted[name]
		if set || !isOperational(kind, name) && c.ConfigOwner(kind, name) == "" {
			values[name] = value
		}
	}
	return values
}

// diffValues returns the configs that differ in more than their spelling.
func diffValues(types map[string]kmsg.ConfigType, live, wanted map[string]string) []apply.Field {
	return slices.DeleteFunc(apply.DiffFields(live, wanted), func(f apply.Field) bool {
		return f.From != nil && f.To != nil && normalValue(types[f.Name], *f.From) == normalValue(types[f.Name], *f.To)
	})
}

// alterStep returns the step that gives r the values of fields, all or none.
func alterStep(c *apply.Cluster, stage apply.Stage, r admin.Resource, change apply.Change, fields []apply.Field) apply.Step {
	values := make(map[string]*string)
	for _, f := range fields {
		values[f.Name] = f.To
	}
	alter := func(ctx context.Context, validateOnly bool) error {
		return locate(change.Where, fields, admin.AlterConfigs(ctx, c.Client, r, values, validateOnly))
	}
	return apply.Step{
		Stage:   stage,
		Changes: []apply.Change{change},
		Check:   func(ctx context.Context) error { return alter(ctx, true) },
		Do:      func(ctx context.Context) error { return alter(ctx, false) },
	}
}

// locate puts a broker's error on the line of the config that it names first, or else of the resource.
func locate(resource manifest.Position, fields []apply.Field, err error) error {
	if err == nil {
		return nil
	}
	words := strings.FieldsFunc(err.Error(), func(r rune) bool { return strings.ContainsRune(` "'=:;,()`, r) })
	for _, word := range words {
		switch i := slices.IndexFunc(fields, func(f apply.Field) bool { return f.Name == word }); {
		case i < 0:
		case fields[i].To == nil:
			return resource.Errorf("%w; the file lacks %s, so it would be removed", err, word)
		default:
			return resource.Of("configs", "config", word).Errorf("%w", err) // the second is Strimzi's name
		}
	}
	return resource.Errorf("%w", err)
}

// actionOf is for a resource that exists as long as it has values.
func actionOf(live, wanted int) apply.Action {
	switch {
	case live == 0:
		return apply.Create
	case wanted == 0:
		return apply.Delete
	}
	return apply.Update
}

package oracle

import (
	"strings"
	"testing"

	"github.com/moldau/moldau/streams"
)

func TestTables(t *testing.T) { sameAsJava(t, "tables", tableCases) }

var tableCases = cases{
	"table":           func(b *streams.Builder) { output(table(b, "a")) },
	"to-table":        func(b *streams.Builder) { output(stream(b, "a").ToTable("t")) },
	"key-by-to-table": func(b *streams.Builder) { output(streams.KeyBy(stream(b, "a"), digit).ToTable("t")) },
	"table-filter":    func(b *streams.Builder) { output(table(b, "a").Filter(even)) },
	"table-map-values": func(b *streams.Builder) {
		output(streams.MapTable(table(b, "a"), func(k, v string) string { return v + k }))
	},
	"table-group-count":            func(b *streams.Builder) { output(regroup(table(b, "a")).Count("t")) },
	"table-group-reduce":           func(b *streams.Builder) { output(regroup(table(b, "a")).Reduce("t", concat, subtract)) },
	"table-group-aggregate":        func(b *streams.Builder) { output(aggregateGroups(table(b, "a"))) },
	"table-filter-group-aggregate": func(b *streams.Builder) { output(aggregateGroups(table(b, "a").Filter(even))) },
	"count":                        func(b *streams.Builder) { output(stream(b, "a").Count("t")) },
	"reduce":                       func(b *streams.Builder) { output(stream(b, "a").Reduce("t", concat)) },
	"aggregate": func(b *streams.Builder) {
		output(streams.Aggregate(stream(b, "a"), "t", func(agg, k, v string) string { return concat(agg, k+v) }))
	},
	"key-by-count":       func(b *streams.Builder) { output(streams.KeyBy(stream(b, "a"), digit).Count("t")) },
	"reduce-group-count": func(b *streams.Builder) { output(regroup(stream(b, "a").Reduce("r", concat)).Count("t")) },
	"cogroup":            func(b *streams.Builder) { output(cogroup(b).Aggregate("t")) },
}

func regroup(t stringTable) streams.GroupedTable[string, string] {
	return streams.GroupBy(t, func(k, v string) (string, string) { return digit(k, v), v + k })
}

func aggregateGroups(t stringTable) stringTable {
	return streams.AggregateTable(regroup(t), "t",
		func(agg, _, v string) string { return concat(agg, "+"+v) },
		func(agg, _, v string) string { return subtract(agg, v) })
}

func subtract(aggregate, value string) string { return concat(aggregate, "~"+value) }

// cogroup adds the values of "a" as they are, and those of "b" in upper case.
func cogroup(b *streams.Builder) streams.Cogrouped[string, string] {
	return streams.Cogroup(
		streams.Part(stream(b, "a"), func(agg, _, v string) string { return concat(agg, v) }),
		streams.Part(stream(b, "b"), func(agg, _, v string) string { return concat(agg, strings.ToUpper(v)) }))
}

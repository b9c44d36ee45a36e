package review

import (
	"slices"
	"strings"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/postgres/internal/catalog"
	"github.com/moldau/moldau/connect/postgres/internal/event"
)

// checkTopics rejects tables with the same topic. Brokers do not tell dots from underscores.
func (r *review) checkTopics() {
	owners := map[string]catalog.Table{}
	for _, table := range r.Plan.Tables {
		topic := r.Events.Topic(table.Schema, table.Name)
		folded := strings.ReplaceAll(topic, ".", "_")
		if owner, taken := owners[folded]; taken {
			r.Reject("topic.naming.strategy", "%w", event.SharedTopic(owner, table, topic))
		}
		owners[folded] = table
	}
}

// checkTable reviews the columns and the key of a captured table.
func (r *review) checkTable(table catalog.Table) {
	d := r.Tables.Get(table.OID)
	columns := r.sentColumns(table, d)
	events, err := event.NewTable(r.Events, d.Schema, d.Name, columns)
	if err != nil {
		r.Reject("table.include.list", "%w", err)
		return
	}
	r.checkColumns(d, columns, events.KeyNames())
	r.checkKey(d, events)
	if d.Partitioned && d.Identity == "f" {
		r.checkFullPartitions(d)
	}
}

func (r *review) sentColumns(table catalog.Table, d *catalog.Definition) []catalog.Column {
	return slices.DeleteFunc(slices.Clone(r.Columns[d.OID]), func(c catalog.Column) bool {
		if table.Published != nil {
			return !slices.Contains(table.Published, c.Name)
		}
		return d.IsGenerated(c.Name) && !r.Plan.Generated
	})
}

func (r *review) checkColumns(d *catalog.Definition, sent []catalog.Column, key []string) {
	included := func(column string) bool { return r.Events.IncludesColumn(d.String() + "." + column) }
	for _, name := range slices.Concat(d.Stored, d.Virtual) {
		if included(name) && catalog.Indexes(sent, []string{name}) == nil {
			r.Warn("column.exclude.list", "the generated column %s.%s is not in the events; replication sends only stored ones, and only on PostgreSQL 18 "+
				"with the publication's publish_generated_columns. Exclude the column to confirm that", d, name)
		}
	}
	for _, name := range key {
		if mask := r.Events.Mask(d.String() + "." + name); !included(name) || mask != nil {
			r.Warn("message.key.columns", "column %s.%s is excluded or masked in the value, but the key has it as it is; name other columns here to hide it", d, name)
		}
	}
	if len(sent) > 0 && !slices.ContainsFunc(r.columnNames(d), included) {
		r.Warn("column.include.list", "no column of table %s is included, so its events have empty rows; include some, or exclude the table", d)
	}
	r.checkHiddenInPartition(d, sent)
}

// checkHiddenInPartition rejects a pattern that hides a column under the name of a partitioned table,
// while the events have the name of a partition, or the reverse.
func (r *review) checkHiddenInPartition(d *catalog.Definition, sent []catalog.Column) {
	relatives := r.Tables.Ancestors(d)
	if d.Partitioned {
		relatives = append(relatives, r.Tables.Leaves(d)...)
	}
	for _, p := range r.Patterns {
		for _, c := range sent {
			hidden := func(d *catalog.Definition) bool { return p.Regexp.MatchString(d.String() + "." + c.Name) }
			name := d.String() + "." + c.Name
			if p.Hides && r.Events.IncludesColumn(name) && r.Events.Mask(name) == nil && slices.ContainsFunc(relatives, hidden) {
				r.Reject(p.Setting, "%q does not hide column %s, because those rows are captured under the name %s; match that name too", p.Text, c.Name, d)
			}
		}
	}
}

func (r *review) checkKey(d *catalog.Definition, events *event.Table) {
	key, primary := events.KeyNames(), d.PrimaryKey()
	changes := r.streams(cdc.Update) || r.streams(cdc.Delete)
	switch missing := events.MissingFromKey(d); {
	case missing != nil:
		r.Reject("message.key.columns", "%w", event.CutKey(d, missing[0]))
	case key == nil && primary.Columns != nil && d.Identity == "d" && changes:
		r.Reject("message.key.columns", "%w", event.CutKey(d, primary.Columns[0]))
	case key == nil && d.Identity == "i" && d.HasIdentity():
		r.Warn("message.key.columns", "table %s has no primary key, so its events have no key; to key them by its replica identity, add %[1]s:%s",
			d, strings.Join(d.IdentityKey().Columns, ","))
	case events.Deferrable() && changes:
		r.Reject("message.key.columns", "the primary key of table %s is deferrable, so two rows can have the same key for a while, "+
			"and a copy would lose one; %s", d, event.FixForDeferrable)
	case key != nil && changes:
		r.checkKeyInIdentity(d, key, events.CustomKey())
	}
	unique := func(k catalog.Key) bool { return !k.Deferrable && containsAll(key, k.Columns) }
	if events.CustomKey() && d.Keys != nil && !slices.ContainsFunc(d.Keys, unique) {
		r.Warn("message.key.columns", "no unique index of table %s guarantees that the key (%s) is unique; "+
			"a compacted topic or a copy by key keeps one row for each key", d, strings.Join(key, ", "))
	}
}

// checkKeyInIdentity finds a key that the old rows of updates and deletes lack. A key that the user
// has chosen may only be meant to select a partition of the topic.
func (r *review) checkKeyInIdentity(d *catalog.Definition, key []string, custom bool) {
	const format = "the key of table %s is not in the replica identity of %s, so a delete has no key, and a change of the key leaves the old one behind; " +
		"key the table by (%s), or run ALTER TABLE %[2]s REPLICA IDENTITY FULL;"
	for _, holder := range append([]*catalog.Definition{d}, r.Tables.Leaves(d)...) {
		identity := holder.IdentityKey().Columns
		if identity == nil || containsAll(identity, key) {
			continue
		}
		report := r.Reject
		if custom {
			report = r.Warn
		}
		report("message.key.columns", format, d, holder.SQL(), strings.Join(identity, ", "))
		return
	}
}

// checkFullPartitions rejects a partition that logs only the key of an old row, while its table says
// that old rows are whole: their other columns would arrive as NULL.
func (r *review) checkFullPartitions(d *catalog.Definition) {
	for _, leaf := range r.Tables.Leaves(d) {
		if leaf.IdentityKey().Columns != nil {
			r.Reject("publish.via.partition.root", "table %s has REPLICA IDENTITY FULL and a partition has not, so old rows would have false nulls; "+
				"run ALTER TABLE %s REPLICA IDENTITY FULL;", d, leaf.SQL())
		}
	}
}

// streams reports whether an operation reaches the topics.
func (r *review) streams(op cdc.Op) bool {
	return !r.Events.Skips(op) && !slices.Contains(r.Plan.Omitted, string(op))
}

func containsAll(all, some []string) bool {
	return !slices.ContainsFunc(some, func(name string) bool { return !slices.Contains(all, name) })
}

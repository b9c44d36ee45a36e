package review

import (
	"slices"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/cdc/findings"
	"github.com/moldau/moldau/connect/postgres/internal/catalog"
)

func (r *review) checkIdentityRules() {
	changes, err := r.Capture.ApplyIdentities(r.Tables)
	if err != nil {
		r.Problems = append(r.Problems, err)
	}
	for _, change := range changes {
		if !change.Table.Owned {
			r.Reject("replica.identity.autoset.values", "the user does not own table %s; as its owner, run %s;", change.Table, change.Statement)
		}
	}
}

// checkApplication finds the tables on which PostgreSQL will reject UPDATE and DELETE once the
// connector has published them. A captured one may be a table that is only appended to.
func (r *review) checkApplication() {
	if slices.Contains(r.Plan.Omitted, string(cdc.Update)) && slices.Contains(r.Plan.Omitted, string(cdc.Delete)) {
		return
	}
	for _, added := range r.Plan.Added {
		d := r.Tables.Get(added.OID)
		if d == nil {
			continue
		}
		for _, leaf := range r.Tables.Leaves(d) {
			switch cause, fix := r.whyUpdatesFail(leaf); {
			case cause == "" || !leaf.Logged:
			case r.captured[d.OID] || r.captured[leaf.OID]:
				r.Warn("publication.autocreate.mode", "PostgreSQL rejects UPDATE and DELETE on table %s once it is published, because %s; "+
					"unless it is only appended to, %s", leaf, cause, fix)
			default:
				r.Reject("publication.autocreate.mode", "the publication would include table %s, which is not captured, and PostgreSQL would then reject "+
					"UPDATE and DELETE on it, because %s; set this to filtered, or %s", leaf, cause, fix)
			}
		}
	}
}

func (r *review) whyUpdatesFail(d *catalog.Definition) (cause, fix string) {
	if !d.HasIdentity() {
		return "it has no replica identity", "give it a primary key, or run ALTER TABLE " + d.SQL() + " REPLICA IDENTITY FULL;"
	}
	if d.Identity == "f" && d.Virtual != nil {
		return "its replica identity has a virtual generated column", "give it a primary key and REPLICA IDENTITY DEFAULT"
	}
	// Only from version 18 on, which is what rejects them, are stored generated columns among Columns.
	unpublished := func(c catalog.Column) bool {
		return d.IsGenerated(c.Name) && !r.Plan.Generated && (d.Identity == "f" || slices.Contains(d.IdentityKey().Columns, c.Name))
	}
	if slices.ContainsFunc(r.Columns[d.OID], unpublished) {
		return "its replica identity has a generated column", "run ALTER PUBLICATION " + r.publication() + " SET (publish_generated_columns = stored);"
	}
	return "", ""
}

var operationNames = map[string]string{"c": "inserts", "u": "updates", "d": "deletes", "t": "truncations"}

func (r *review) checkPublication() {
	for _, op := range r.Plan.Omitted {
		if !r.Events.Skips(cdc.Op(op)) {
			r.Warn("publication.name", "publication %s leaves out %s; add %s to skipped.operations to confirm that, or run "+
				"ALTER PUBLICATION %[1]s SET (publish = 'insert, update, delete, truncate');", r.publication(), operationNames[op], op)
		}
	}
	if r.Capture.ViaRoot && !r.Plan.ViaRoot {
		r.Reject("publish.via.partition.root", "publication %s exists, and publishes partitions under their own names; "+
			"run ALTER PUBLICATION %[1]s SET (publish_via_partition_root = true);", r.publication())
	}
}

// checkCoverage warns of a table whose rows the user may expect in the topics, and will not find.
func (r *review) checkCoverage(d *catalog.Definition) {
	parent := r.Tables.Get(d.Parent)
	capturedAbove := slices.ContainsFunc(r.Tables.Ancestors(d), func(a *catalog.Definition) bool { return r.captured[a.OID] })
	switch {
	case !d.Logged && !d.Partitioned && (r.includes(d) || capturedAbove):
		r.Warn("table.exclude.list", "the changes of table %s are not captured, because it is unlogged or foreign; "+
			"exclude it to confirm that, or run ALTER TABLE %s SET LOGGED;", d, d.SQL())
	case r.captured[d.OID] || capturedAbove:
	case d.Partitioned && r.capturesPartitionOf(d) && !r.publishesLaterPartitions(d):
		r.Warn("publication.name", "table %s is published partition by partition, so the first changes of a new partition are not; "+
			"if all partitions have a replica identity, run ALTER PUBLICATION %s ADD TABLE %s;", d, r.publication(), d.SQL())
	case r.includes(d) && r.named(d) && r.couldBeAdded(d):
		r.Warn("table.include.list", "table %s matches, but is not in the publication; run ALTER PUBLICATION %s ADD TABLE %s;", d, r.publication(), d.Table().SQL())
	case parent != nil && !d.Partition && r.captured[parent.OID]:
		r.Warn("table.include.list", "table %s inherits from %s and is not captured, so the topic of %[2]s lacks rows that a query of it returns; "+
			"include and publish it, for a topic of its own", d, parent)
	}
}

func (r *review) capturesPartitionOf(d *catalog.Definition) bool {
	return slices.ContainsFunc(r.Tables.Leaves(d), func(leaf *catalog.Definition) bool { return r.captured[leaf.OID] })
}

// publishesLaterPartitions reports whether the publication has d, or a table above it, as a whole.
func (r *review) publishesLaterPartitions(d *catalog.Definition) bool {
	return r.Plan.AllTables || slices.ContainsFunc(append(r.Tables.Ancestors(d), d), func(a *catalog.Definition) bool {
		return slices.Contains(r.Plan.Listed, a.OID) || slices.ContainsFunc(r.Plan.Added, func(t catalog.Table) bool { return t.OID == a.OID })
	})
}

// named reports whether table.include.list selects a table. Without that list, the publication selects.
func (r *review) named(d *catalog.Definition) bool {
	return slices.ContainsFunc(r.Patterns, func(p findings.Pattern) bool { return p.Setting == "table.include.list" && r.matches(p, d) })
}

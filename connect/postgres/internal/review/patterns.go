package review

import (
	"slices"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/cdc/findings"
	"github.com/moldau/moldau/connect/postgres/internal/catalog"
)

// checkPatterns finds the patterns that match nothing.
func (r *review) checkPatterns() {
	for _, p := range r.Patterns {
		switch {
		case p.Setting == "table.include.list":
			r.checkIncluded(p)
		case !slices.ContainsFunc(r.Tables.All, func(d *catalog.Definition) bool { return r.matches(p, d) }):
			r.Unmatched(p)
		}
	}
}

func (r *review) matches(p findings.Pattern, d *catalog.Definition) bool {
	var columns []string
	if p.Of == findings.Columns {
		columns = r.columnNames(d)
	}
	return p.Matches(cdc.Name{Schema: d.Schema, Table: d.Name}, columns)
}

func (r *review) columnNames(d *catalog.Definition) []string {
	names := slices.Concat(d.Stored, d.Virtual)
	for _, c := range r.Columns[d.OID] {
		names = append(names, c.Name)
	}
	return names
}

// checkIncluded rejects a pattern of table.include.list that matches no captured table, and says why.
func (r *review) checkIncluded(p findings.Pattern) {
	var unpublished []catalog.Table
	var other *catalog.Definition
	for _, d := range r.Tables.All {
		switch {
		case !r.matches(p, d) || !r.includes(d):
		case r.captured[d.OID] || r.awaitsPartitions(d):
			return
		case r.couldBeAdded(d):
			unpublished = append(unpublished, d.Table())
		case other == nil:
			other = d
		}
	}
	switch {
	case unpublished != nil:
		r.Reject(p.Setting, "%q matches no table of the publication; run ALTER PUBLICATION %s ADD TABLE %s;", p.Text, r.publication(), catalog.List(unpublished))
	case other == nil:
		r.Reject(p.Setting, "%q matches no table; write it as SCHEMA.TABLE, or create the table first", p.Text)
	case !other.Logged:
		r.Reject(p.Setting, "%q matches only %s, whose changes are not logged; if it is unlogged, run ALTER TABLE %s SET LOGGED;", p.Text, other, other.SQL())
	case r.Plan.ViaRoot:
		r.Reject(p.Setting, "%q matches only %s, whose changes are published under the name of a table above or below it; match that name", p.Text, other)
	case slices.ContainsFunc(r.Tables.Leaves(other), r.includes):
		// Other patterns name the partitions.
	default:
		r.Reject(p.Setting, "%q matches only the partitioned table %s, whose changes are published under the names of its partitions; "+
			"set publish.via.partition.root=true, or match the partitions too", p.Text, other)
	}
}

// awaitsPartitions reports whether a partitioned table has no partition yet, and is or will be published.
func (r *review) awaitsPartitions(d *catalog.Definition) bool {
	return d.Partitioned && !r.Plan.ViaRoot && r.Tables.Leaves(d) == nil && r.publishesLaterPartitions(d)
}

// couldBeAdded reports whether a table that is not captured would be, if it were added to the publication.
func (r *review) couldBeAdded(d *catalog.Definition) bool {
	if !d.Logged || r.Plan.AllTables {
		return false
	}
	if r.Plan.ViaRoot {
		return !r.publishesLaterPartitions(d) && !r.capturesPartitionOf(d)
	}
	return !d.Partitioned
}

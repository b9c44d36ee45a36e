package catalog

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
)

// A Publication is a publication as it is or, if it does not exist, as the connector would create it.
type Publication struct {
	Exists    bool
	AllTables bool
	// ViaRoot reports that the changes of partitions are sent as those of their partitioned table.
	ViaRoot bool
	// Generated reports that stored generated columns are sent, which takes PostgreSQL 18.
	Generated bool
	Owned     bool
	// Omitted has the operations that are not published, as c, u, d and t.
	Omitted []string
	// Listed has the tables that the publication names, alone or by their schema.
	Listed []uint32
}

func (db DB) publication(ctx context.Context, c *Capture) (Publication, error) {
	listed := "SELECT prrelid FROM pg_publication_rel WHERE prpubid = p.oid"
	if db.version() >= 15 {
		listed += " UNION SELECT c.oid FROM pg_publication_namespace JOIN pg_class c ON relnamespace = pnnspid WHERE pnpubid = p.oid AND relkind IN ('r', 'p')"
	}
	rows, _ := db.Query(ctx, `SELECT true, puballtables, pubviaroot, (to_jsonb(p)->>'pubgencols' = 's') IS TRUE, pg_has_role(pubowner, 'USAGE'),
			ARRAY(SELECT op FROM (VALUES ('c', pubinsert), ('u', pubupdate), ('d', pubdelete), ('t', pubtruncate)) o (op, published) WHERE NOT published),
			ARRAY(`+listed+`)
		FROM pg_publication p WHERE pubname = $1`, c.Publication)
	p, err := pgx.CollectOneRow(rows, pgx.RowToStructByPos[Publication])
	if err == pgx.ErrNoRows {
		return Publication{AllTables: c.Autocreate == "all_tables", ViaRoot: c.ViaRoot, Generated: db.version() >= 18, Owned: true}, nil
	}
	return p, err
}

// A Plan says what a connector will capture.
type Plan struct {
	Publication
	Tables []Table
	// Added has the tables that Statement adds. A partitioned one stands for all its partitions.
	Added []Table
	// Statement creates or changes the publication. It is empty if there is nothing to do.
	Statement string
}

// Plan compares the publication with the config.
func (db DB) Plan(ctx context.Context, c *Capture) (p Plan, err error) {
	if p.Publication, err = db.publication(ctx, c); err != nil {
		return p, err
	}
	published, err := db.Tables(ctx, c.Publication)
	if err != nil || p.Exists && (p.AllTables || c.Autocreate != "filtered") {
		p.Tables = c.Filter(published)
		return p, err
	}
	all, err := db.Definitions(ctx)
	if err != nil {
		return p, err
	}
	return newPlan(c, p.Publication, published, NewForest(all)), nil
}

// A planner walks down from each table that is not a partition, and decides what to publish.
type planner struct {
	Plan
	capture   *Capture
	forest    *Forest
	published map[uint32]Table
}

func newPlan(c *Capture, publication Publication, published []Table, forest *Forest) Plan {
	p := planner{Plan: Plan{Publication: publication}, capture: c, forest: forest, published: map[uint32]Table{}}
	for _, t := range published {
		p.published[t.OID] = t
	}
	for _, d := range forest.All {
		if !d.Partition {
			p.visit(d, false)
		}
	}
	p.Statement = p.statement()
	return p.Plan
}

// visit plans for a table and its partitions. covered reports that a table above it is published.
func (p *planner) visit(d *Definition, covered bool) {
	table, published := p.published[d.OID]
	if !published {
		table = d.Table()
	}
	if !d.Partitioned || p.ViaRoot && (published || p.AllTables || p.capturesWhole(d)) {
		if p.captures(d) {
			p.Tables = append(p.Tables, table)
		}
		if !published && !covered && d.Logged && (p.AllTables || p.captures(d)) {
			p.Added = append(p.Added, table)
		}
		return
	}
	covered = covered || slices.Contains(p.Listed, d.OID)
	if !covered && !p.ViaRoot && (p.AllTables || p.publishesParent(d)) {
		p.Added = append(p.Added, table)
		covered = true
	}
	for _, partition := range p.forest.partitions[d.OID] {
		p.visit(partition, covered)
	}
}

func (p *planner) captures(d *Definition) bool {
	return d.Logged && p.capture.Includes(d.Schema, d.Name)
}

// capturesWhole reports whether a partitioned table is to be published under its own name. It is not
// if a partition already is, whose events would move to another topic.
func (p *planner) capturesWhole(d *Definition) bool {
	return p.captures(d) && !p.hasPublishedPartition(d)
}

func (p *planner) hasPublishedPartition(d *Definition) bool {
	return slices.ContainsFunc(p.forest.partitions[d.OID], func(partition *Definition) bool {
		_, published := p.published[partition.OID]
		return published || p.hasPublishedPartition(partition)
	})
}

// publishesParent reports whether to publish a partitioned table whose partitions are captured under
// their own names, so that later ones are published from their first row. That must not make
// PostgreSQL reject updates of a partition that nobody asked for, or need a right that the user lacks.
func (p *planner) publishesParent(d *Definition) bool {
	leaves := p.forest.Leaves(d)
	others := slices.DeleteFunc(slices.Clone(leaves), p.captures)
	switch {
	case p.Exists && !(p.Owned && d.Owned):
		return false
	case slices.ContainsFunc(others, func(other *Definition) bool { return other.Logged && !other.HasIdentity() }):
		return false
	case p.captures(d):
		return true
	}
	return len(others) < len(leaves) && d.PrimaryKey().Columns != nil
}

func (p *planner) statement() string {
	name := Quote(p.capture.Publication)
	if p.Exists {
		if len(p.Added) == 0 {
			return ""
		}
		return "ALTER PUBLICATION " + name + " ADD TABLE " + List(p.Added)
	}
	statement := "CREATE PUBLICATION " + name
	if p.AllTables {
		statement += " FOR ALL TABLES"
	} else if len(p.Added) > 0 {
		statement += " FOR TABLE " + List(p.Added)
	}
	var options []string
	if p.ViaRoot {
		options = append(options, "publish_via_partition_root = true")
	}
	if p.Generated {
		options = append(options, "publish_generated_columns = stored")
	}
	if options != nil {
		statement += " WITH (" + strings.Join(options, ", ") + ")"
	}
	return statement
}

// Publish adds a table to a publication.
func (db DB) Publish(ctx context.Context, publication string, table Table) error {
	statement := "ALTER PUBLICATION " + Quote(publication) + " ADD TABLE " + table.SQL()
	if _, err := db.Exec(ctx, statement); err != nil {
		return fmt.Errorf("running %s: %w", statement, err)
	}
	return nil
}

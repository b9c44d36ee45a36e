package review

import (
	"context"
	"slices"

	"github.com/moldau/moldau/connect/internal/cdc/findings"
	"github.com/moldau/moldau/connect/postgres/internal/catalog"
	"github.com/moldau/moldau/connect/postgres/internal/event"
)

// Config is the part of a connector's config that is reviewed.
type Config struct {
	Capture  *catalog.Capture
	Events   *event.Options
	Patterns []findings.Pattern
}

// A Database is what a review needs to know.
type Database struct {
	Encoding string
	Plan     catalog.Plan
	Tables   *catalog.Forest
	// Columns has those of all tables. Only those of captured tables have their Type.
	Columns map[uint32][]catalog.Column
}

// Read describes a database.
func Read(ctx context.Context, db catalog.DB, plan catalog.Plan) (*Database, error) {
	all, err := db.Definitions(ctx)
	if err != nil {
		return nil, err
	}
	d := &Database{Encoding: db.PgConn().ParameterStatus("server_encoding"), Plan: plan, Tables: catalog.NewForest(all)}
	oids := make([]uint32, len(all))
	for i, table := range all {
		oids[i] = table.OID
	}
	if d.Columns, err = db.ColumnsOf(ctx, oids); err != nil {
		return nil, err
	}
	var captured [][]catalog.Column
	for _, table := range plan.Tables {
		captured = append(captured, d.Columns[table.OID])
	}
	return d, db.ResolveTypes(ctx, captured...)
}

type review struct {
	Config
	*Database
	findings.Findings
	captured map[uint32]bool
}

// Judge reviews a config. It changes the definitions of d to the replica identities that the config sets.
func (c Config) Judge(d *Database) findings.Findings {
	r := &review{Config: c, Database: d, captured: map[uint32]bool{}}
	// A table can be dropped between the queries.
	d.Plan.Tables = slices.DeleteFunc(slices.Clone(d.Plan.Tables), func(t catalog.Table) bool { return d.Tables.Get(t.OID) == nil })
	for _, table := range d.Plan.Tables {
		r.captured[table.OID] = true
	}
	r.checkIdentityRules()
	r.checkPatterns()
	r.checkTopics()
	for _, table := range d.Plan.Tables {
		r.checkTable(table)
	}
	r.checkApplication()
	r.checkPublication()
	for _, table := range d.Tables.All {
		r.checkCoverage(table)
	}
	if d.Encoding == "SQL_ASCII" {
		r.Warn("database.dbname", "the database has the encoding SQL_ASCII, so a value that is not valid UTF-8 will stop the task")
	}
	return r.Findings
}

func (r *review) includes(d *catalog.Definition) bool { return r.Capture.Includes(d.Schema, d.Name) }

func (r *review) publication() string { return catalog.Quote(r.Capture.Publication) }

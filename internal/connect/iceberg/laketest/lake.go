package laketest

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	ice "github.com/apache/iceberg-go"

	"github.com/moldau/moldau/internal/connect/iceberg/catalog"
	"github.com/moldau/moldau/internal/connect/iceberg/datafile"
	"github.com/moldau/moldau/internal/connect/iceberg/table"
	"github.com/moldau/moldau/internal/connect/iceberg/upsert"
	"github.com/moldau/moldau/internal/connect/iceberg/warehouse"
)

// Snappy is a setting that a sink needs in a synctest bubble. The default is zstd, whose pooled
// encoders and decoders have channels, which cannot pass from one bubble to another.
const Snappy = "iceberg.tables.auto-create-props.write.parquet.compression-codec=snappy"

// A Lake is a warehouse in a directory, with the table db.t unless it says otherwise. Its methods do
// what other engines do.
type Lake struct {
	*testing.T
	Dir     string
	Catalog *catalog.Warehouse
	Name    table.Name
	Branch  string
}

func New(t *testing.T) Lake {
	l := Lake{T: t, Dir: t.TempDir()}
	var err error
	l.Catalog, err = catalog.OpenWarehouse(catalog.Options{Properties: map[string]string{"warehouse": l.Dir}})
	l.Must(err)
	t.Cleanup(func() { l.Catalog.Close() })
	return l.At("t")
}

func (l Lake) At(name string) Lake {
	l.Name = table.Name{Namespace: []string{"db"}, Table: name}
	return l
}

func (l Lake) Must(err error) {
	l.Helper()
	if err != nil {
		l.Fatal(err)
	}
}

func (l Lake) Fails(err error, part string) {
	l.Helper()
	if err == nil || !strings.Contains(err.Error(), part) {
		l.Fatalf("got error %v, want one with %q", err, part)
	}
}

// Config returns a config of the sink. It takes further settings as NAME=VALUE.
func (l Lake) Config(more ...string) map[string]string {
	config := map[string]string{
		"topics": "in", "iceberg.tables": "db.t", "iceberg.catalog.warehouse": l.Dir,
		"iceberg.tables.auto-create-enabled": "true", "iceberg.tables.evolve-schema-enabled": "true", "iceberg.upkeep.enabled": "false",
	}
	for _, setting := range more {
		name, value, _ := strings.Cut(setting, "=")
		config[name] = value
	}
	return config
}

func (l Lake) Load() *table.Table {
	l.Helper()
	t, err := l.Catalog.Load(l.Context(), l.Name)
	if !errors.Is(err, table.ErrNoTable) {
		l.Must(err)
	}
	return t
}

func (l Lake) Files(t *table.Table) []table.LiveFile {
	files, err := t.LiveFiles(l.Context(), l.Branch)
	l.Must(err)
	return files
}

// Scan returns the live rows.
func (l Lake) Scan(t *table.Table) (rows []datafile.Row) {
	files, deleted := l.Files(t), map[string]bool{}
	for _, f := range files {
		if !isData(f) {
			l.Must(warehouse.With(l.Context(), t.Files, f.FilePath(), func(file *io.SectionReader) error {
				return datafile.ReadDeletes(file, func(url string, position int64) error {
					deleted[fmt.Sprint(table.PartitionKey(f), url, position)] = true
					return nil
				})
			}))
		}
	}
	for _, f := range files {
		if isData(f) {
			l.Must(upsert.Scan(l.Context(), t, f, nil, func(position int64, row datafile.Row) error {
				if !deleted[fmt.Sprint(table.PartitionKey(f), f.FilePath(), position)] {
					rows = append(rows, row)
				}
				return nil
			}))
		}
	}
	return rows
}

// Rows returns some columns, with commas between them, of all rows, sorted.
func (l Lake) Rows(columns string) (rows []string) {
	t := l.Load()
	if t == nil {
		return nil
	}
	fields := t.Schema().Fields()
	for _, row := range l.Scan(t) {
		var values []string
		for name := range strings.SplitSeq(columns, ",") {
			values = append(values, fmt.Sprint(row[slices.IndexFunc(fields, func(f ice.NestedField) bool { return f.Name == name })]))
		}
		rows = append(rows, strings.Join(values, ","))
	}
	slices.Sort(rows)
	return rows
}

func (l Lake) Has(columns string, want ...string) {
	l.Helper()
	if got := l.Rows(columns); !slices.Equal(got, want) {
		l.Fatalf("%s has %v, want %v", l.Name, got, want)
	}
}

func (l Lake) Update(updates ...table.Update) {
	l.Helper()
	_, err := l.Load().Update(l.Context(), nil, updates...)
	l.Must(err)
}

func (l Lake) Head() int64 { return l.Load().Head(table.Main).ID }

func (l Lake) Drop() { l.Must(l.Catalog.Drop(l.Context(), l.Name)) }

func (l Lake) RollBack(to int64) {
	l.Update(table.SetRef(table.Main, table.Ref{Type: "branch", SnapshotID: to}))
}

// Expire leaves only the current snapshot.
func (l Lake) Expire() {
	t := l.Load()
	l.Update(table.RemoveSnapshots(slices.DeleteFunc(slices.Clone(t.Snapshots), func(s *table.Snapshot) bool { return s == t.Head(table.Main) })))
}

// ledgerKey is the entry of the sink in the summary of a snapshot.
const ledgerKey = "moldau.positions"

// Write commits rows in a snapshot that has nothing of the sink's.
func (l Lake) Write(t *table.Table, rows []datafile.Row, removed ...table.LiveFile) {
	w, err := datafile.NewWriter(t.Schema(), t.Spec(), datafile.Options{})
	l.Must(err)
	defer w.Close()
	for _, row := range rows {
		_, err := w.Add(row)
		l.Must(err)
	}
	change := table.Change{Summary: map[string]string{ledgerKey: ""}}
	change.Added, err = w.Finish(l.Context(), t.Upload)
	l.Must(err)
	for _, f := range removed {
		change.Removed = append(change.Removed, f.DataFile)
	}
	_, err = t.Commit(l.Context(), change)
	l.Must(err)
}

func (l Lake) Touch() { l.Write(l.Load(), nil) }

// Compact replaces all files, and moves the rows.
func (l Lake) Compact() {
	t := l.Load()
	rows := l.Scan(t)
	slices.Reverse(rows)
	l.Write(t, rows, l.Files(t)...)
}

func isData(f table.LiveFile) bool { return f.ContentType() == ice.EntryContentData }

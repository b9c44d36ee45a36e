package filesink

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/filesink/layout"
	"github.com/moldau/moldau/internal/connect/format"
)

// The setting that says how Debezium's types are written, and its values.
const (
	typesSetting = "debezium.types"
	autoTypes    = "auto"
	logicalTypes = "logical"
	plainTypes   = "plain"
)

// maxTables bounds what a task remembers, since a transform can make any number of topics.
const maxTables = 10_000

// A marker records how Debezium's types are written in the directory of a topic, which readers take
// for one table. It belongs to no connector, and the first task that creates it decides.
type marker struct {
	Version int    `json:"version"`
	Types   string `json:"types"`
}

const (
	markerVersion = 1
	markersDir    = "%types" // no connector's directory, since % is escaped
)

// chooseTypes finds out for the directories of some records whether they have logical types.
func (s *sink) chooseTypes(ctx context.Context, records []connect.Record) error {
	if !slices.ContainsFunc(s.parts, func(p part) bool { return p.format.Typed() }) {
		return nil
	}
	if len(s.logical) > maxTables {
		clear(s.logical)
	}
	for i := range records {
		r := &records[i]
		if _, known := s.logical[r.Topic]; known || !hasSchema(r.Value) && !hasSchema(r.Key) {
			continue
		}
		dir, err := s.layout.TopicDir(r.Topic)
		if err != nil {
			continue // the record is rejected
		}
		stored, err := s.storedTypes(ctx, dir)
		if err != nil {
			return err
		}
		if format.HasDebeziumTypes(r.Value.Schema) || format.HasDebeziumTypes(r.Key.Schema) {
			s.reportTypes(dir, stored)
		}
		s.logical[r.Topic] = s.types == logicalTypes || s.types == autoTypes && stored == logicalTypes
	}
	return nil
}

func hasSchema(d connect.Data) bool {
	_, isStruct := d.Value.(*connect.Struct)
	return isStruct || d.Schema != nil
}

func (s *sink) reportTypes(dir, stored string) {
	switch {
	case s.types == autoTypes && stored == plainTypes:
		s.logger.Warn("writing Debezium's dates and times as numbers and text, like the directory's earlier files; for logical types, set another topics.dir", "dir", dir)
	case s.types != autoTypes && s.types != stored:
		s.logger.Warn("the directory's earlier files have other column types than "+typesSetting+" asks for; a query over both can fail", "dir", dir, "earlier", stored)
	}
}

// storedTypes returns the types of a topic's directory, and creates its marker if there is none.
func (s *sink) storedTypes(ctx context.Context, dir string) (string, error) {
	name := path.Join(s.layout.Root, layout.StateDir, markersDir, path.Base(dir))
	exists, err := s.store.Exists(ctx, name)
	if err == nil && !exists {
		err = s.createMarker(ctx, name, dir)
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return "", err
	}
	content, err := s.store.Read(ctx, name)
	if err != nil {
		return "", err
	}
	var m marker
	if err := json.Unmarshal(content, &m); err != nil || m.Version != markerVersion || m.Types != logicalTypes && m.Types != plainTypes {
		return "", fmt.Errorf("%s is damaged or needs a newer Moldau; restore it, or remove it and set %s", name, typesSetting)
	}
	return m.Types, nil
}

func (s *sink) createMarker(ctx context.Context, name, dir string) error {
	earlier, err := s.store.List(ctx, dir)
	if err != nil {
		return err
	}
	m := marker{Version: markerVersion, Types: logicalTypes}
	if len(earlier) > 0 || s.types == plainTypes {
		m.Types = plainTypes
	}
	content, err := json.Marshal(m)
	if err != nil {
		return err
	}
	return s.store.Create(ctx, name, content)
}

// reportConflicts warns, once for each topic, of a column whose type differs between two files.
func (s *sink) reportConflicts(p *partition, b *batch) {
	for _, f := range b.files {
		table := f.tables[len(s.parts)-1]
		if p.lastFile != nil && p.lastFile.topic == f.topic && !s.conflicts[p.Topic] {
			if column, found := p.lastFile.table.Conflict(table); found {
				s.conflicts[p.Topic] = true
				s.logger.Warn("a column has another type than in the file before, so a query over both can fail; give the records a schema, or cast the field",
					"topic", p.Topic, "column", column, "file", f.name)
			}
		}
		p.lastFile = &fileType{topic: f.topic, table: table}
	}
}

// A fileType is the type of a file's values, with the topic that names its directory.
type fileType struct {
	topic string
	table format.Table
}

//go:build upgrade && linux

package upgrade

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/apache/iceberg-go"
	"github.com/parquet-go/parquet-go"
)

// tableConnector is the name that moldau table create gives to the connector of tableSink.
const tableConnector = "table-lines"

// tableSink keeps the lines as an Iceberg table in the worker's warehouse, and reads it as an engine does.
func tableSink() sink {
	var uuid string
	return sink{
		create: func(r *round, _ string) {
			must(r.t, run(".", r.version.moldau, "table", "create", "lines", "--url", r.connectURL(),
				"--value-format", "text", "--key-format", "text", "--interval", "100ms", "--wait", "0s"))
		},
		ownOffsets: true,
		check: func(ctx context.Context, r *round) error {
			table, err := r.loadTable(ctx)
			if err != nil {
				return err
			}
			if r.number == 0 {
				uuid = table.UUID
			}
			if table.UUID != uuid {
				return fmt.Errorf("the table %s was replaced by %s", uuid, table.UUID)
			}
			rows, err := table.readValues()
			slices.Sort(rows)
			return errors.Join(err, same("rows", rows, upTo(r.number, "line")))
		},
	}
}

// tableMetadata is the part of Iceberg's table metadata that leads to the rows.
type tableMetadata struct {
	UUID      string `json:"table-uuid"`
	Current   int64  `json:"current-snapshot-id"`
	Snapshots []struct {
		ID           int64  `json:"snapshot-id"`
		ManifestList string `json:"manifest-list"`
	}
}

func (c *cluster) loadTable(ctx context.Context) (tableMetadata, error) {
	var table struct{ Metadata tableMetadata }
	text, err := request(ctx, "GET", c.connectURL()+"/iceberg/v1/namespaces/topics/tables/lines", nil)
	if err == nil {
		err = json.Unmarshal(text, &table)
	}
	return table.Metadata, err
}

// readValues returns the column "value" of the current snapshot.
func (m tableMetadata) readValues() (all []string, _ error) {
	files, err := m.dataFiles()
	if err != nil {
		return nil, err
	}
	type row struct {
		Value string `parquet:"value,optional"`
	}
	for _, file := range files {
		rows, err := parquet.ReadFile[row](strings.TrimPrefix(file, "file://"))
		if err != nil {
			return nil, err
		}
		for _, r := range rows {
			all = append(all, r.Value)
		}
	}
	return all, nil
}

func (m tableMetadata) dataFiles() (files []string, _ error) {
	for _, snapshot := range m.Snapshots {
		if snapshot.ID != m.Current {
			continue
		}
		list, err := readLocation(snapshot.ManifestList)
		if err != nil {
			return nil, err
		}
		manifests, err := iceberg.ReadManifestList(list)
		if err != nil {
			return nil, err
		}
		for _, manifest := range manifests {
			live, err := liveFiles(manifest)
			if err != nil {
				return nil, err
			}
			files = append(files, live...)
		}
	}
	return files, nil
}

func liveFiles(manifest iceberg.ManifestFile) (files []string, _ error) {
	content, err := readLocation(manifest.FilePath())
	if err != nil {
		return nil, err
	}
	const discardDeleted = true
	entries, err := iceberg.ReadManifest(manifest, content, discardDeleted)
	for _, entry := range entries {
		files = append(files, entry.DataFile().FilePath())
	}
	return files, err
}

func readLocation(location string) (*bytes.Reader, error) {
	content, err := os.ReadFile(strings.TrimPrefix(location, "file://"))
	return bytes.NewReader(content), err
}

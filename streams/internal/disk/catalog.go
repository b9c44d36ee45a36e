package disk

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/moldau/moldau/streams/internal/state"
)

// The catalog has an entry for each partition, with its ID and its checkpoint. The partition's keys
// begin with the ID as a uvarint. IDs start at 1, which leaves the first byte 0 to the catalog.
const (
	catalogPrefix    = 0
	catalogKeyHeader = 1 + 4 // the prefix and the partition's number
)

func catalogKey(p Partition) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{catalogPrefix}, uint32(p.Partition)), p.Store...)
}

func (e *engine) readCatalog() (err error) {
	it, err := e.db.NewIter(&pebble.IterOptions{UpperBound: []byte{catalogPrefix + 1}})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for it.First(); it.Valid(); it.Next() {
		key, value := it.Key(), it.Value()
		id, n := binary.Uvarint(value)
		if len(key) < catalogKeyHeader || n <= 0 || id == 0 {
			return fmt.Errorf("catalog entry %q is not valid", key)
		}
		p := Partition{string(key[catalogKeyHeader:]), int32(binary.BigEndian.Uint32(key[1:]))}
		e.addBackend(p, id).setCheckpoint(value[n:])
	}
	return nil
}

func (e *engine) addBackend(p Partition, id uint64) *backend {
	b := &backend{engine: e, catalogKey: catalogKey(p), prefix: binary.AppendUvarint(nil, id)}
	b.end = bytes.Clone(b.prefix)
	b.end[len(b.end)-1]++ // The last byte of a uvarint is below 128.
	e.backends[p] = b
	e.lastID = max(e.lastID, id)
	return b
}

func (e *engine) backend(p Partition) state.Backend {
	e.mu.Lock()
	defer e.mu.Unlock()
	if b := e.backends[p]; b != nil {
		return b
	}
	return e.addBackend(p, e.lastID+1)
}

func (e *engine) drop(p Partition) error {
	return e.write(2*memTableEntryBytes, func() error {
		e.mu.Lock()
		defer e.mu.Unlock()
		b := e.backends[p]
		if b == nil {
			return e.err()
		}
		delete(e.backends, p)
		b.dropped = true
		if b.checkpoint.Load() == nil {
			return e.err()
		}
		return e.useLocked(func() error {
			batch := e.db.NewBatch()
			defer batch.Close()
			if err := errors.Join(batch.DeleteRange(b.prefix, b.end, nil), batch.Delete(b.catalogKey, nil)); err != nil {
				return err
			}
			return batch.Commit(pebble.NoSync)
		})
	})
}

func (e *engine) partitions() ([]Partition, error) {
	e.mu.RLock()
	defer e.mu.RUnlock()
	if err := e.err(); err != nil {
		return nil, err
	}
	var partitions []Partition
	for p, b := range e.backends {
		if b.checkpoint.Load() != nil {
			partitions = append(partitions, p)
		}
	}
	slices.SortFunc(partitions, func(a, b Partition) int {
		return cmp.Or(cmp.Compare(a.Store, b.Store), cmp.Compare(a.Partition, b.Partition))
	})
	return partitions, nil
}

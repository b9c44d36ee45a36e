package operator

import (
	"encoding/binary"
	"errors"
)

// Delta is what a change of a table means for one group of its rows: a value leaves it, one enters
// it, or both.
type Delta[V any] struct {
	Old, New       V
	HasOld, HasNew bool
}

// DeltaSerde writes a Delta to a repartition topic: a byte of flags, then the old value behind its
// length as a big-endian uint32, then the new value. The other bits of the flags are the format
// version, 0.
type DeltaSerde[V any] struct{ Value Serde[V] }

const (
	deltaHasOld = 1 << iota
	deltaHasNew
)

var errBadDelta = errors.New("it is not a change of a grouped table in a known format")

// Encode implements Serde.
func (s DeltaSerde[V]) Encode(dst []byte, d Delta[V]) (_ []byte, err error) {
	start := len(dst)
	dst = append(dst, 0)
	if d.HasOld {
		if dst, err = s.Value.Encode(append(dst, 0, 0, 0, 0), d.Old); err != nil {
			return nil, err
		}
		dst[start] |= deltaHasOld
		binary.BigEndian.PutUint32(dst[start+1:], uint32(len(dst)-start-5))
	}
	if d.HasNew {
		dst[start] |= deltaHasNew
		return s.Value.Encode(dst, d.New)
	}
	return dst, nil
}

// Decode implements Serde.
func (s DeltaSerde[V]) Decode(data []byte) (d Delta[V], err error) {
	if len(data) == 0 || data[0]&^(deltaHasOld|deltaHasNew) != 0 {
		return d, errBadDelta
	}
	d.HasOld, d.HasNew, data = data[0]&deltaHasOld != 0, data[0]&deltaHasNew != 0, data[1:]
	if d.HasOld {
		if len(data) < 4 || uint64(binary.BigEndian.Uint32(data)) > uint64(len(data)-4) {
			return d, errBadDelta
		}
		end := 4 + int(binary.BigEndian.Uint32(data))
		if d.Old, err = s.Value.Decode(data[4:end]); err != nil {
			return d, err
		}
		data = data[end:]
	}
	if d.HasNew {
		d.New, err = s.Value.Decode(data)
	}
	return d, err
}

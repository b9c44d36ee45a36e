package worker

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"slices"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/plugins"
)

// maskFields returns the fields of a partition or an offset with the values of providers masked.
func maskFields(c *plugins.Connector, fields map[string]any) map[string]any {
	masked := maps.Clone(fields)
	for name, value := range fields {
		if text, ok := value.(string); ok {
			masked[name] = c.RedactName(text)
		}
	}
	return masked
}

func hasMask(fields map[string]any) bool {
	for _, value := range fields {
		if text, ok := value.(string); ok && plugins.HasMask(text) {
			return true
		}
	}
	return false
}

// unmaskOffsets puts the stored partitions in place of masked ones, so that a tool can read offsets,
// edit them and write them back.
func (w *Worker) unmaskOffsets(ctx context.Context, c *plugins.Connector, offsets []connect.SourceOffset) ([]connect.SourceOffset, error) {
	if !slices.ContainsFunc(offsets, func(o connect.SourceOffset) bool { return hasMask(o.Partition) || hasMask(o.Offset) }) {
		return offsets, nil
	}
	stored, err := w.storedOffsets(ctx, c)
	if err != nil {
		return nil, err
	}
	unmasked := make([]connect.SourceOffset, len(offsets))
	for i, o := range offsets {
		if unmasked[i], err = unmaskOffset(c, o, stored); err != nil {
			return nil, err
		}
	}
	return unmasked, nil
}

func unmaskOffset(c *plugins.Connector, o connect.SourceOffset, stored []connect.SourceOffset) (connect.SourceOffset, error) {
	if hasMask(o.Partition) {
		matches := slices.DeleteFunc(slices.Clone(stored), func(s connect.SourceOffset) bool {
			return !sameJSON(maskFields(c, s.Partition), o.Partition)
		})
		if len(matches) != 1 {
			return o, errorf(ErrInvalid, "the masked partition %v stands for %d of the connector's; give the real values", o.Partition, len(matches))
		}
		o.Partition = matches[0].Partition
	}
	if hasMask(o.Offset) {
		return o, errorf(ErrInvalid, "the offset %v has a masked value; give the real one", o.Offset)
	}
	return o, nil
}

// sameJSON compares fields without regard to the types of their numbers.
func sameJSON(a, b map[string]any) bool {
	first, err := json.Marshal(a)
	second, _ := json.Marshal(b)
	return err == nil && bytes.Equal(first, second)
}

package worker

import (
	"context"
	"crypto/subtle"
	"maps"
	"slices"
	"time"
)

// mismatchPause holds up all comparisons after one that has failed, which bounds the rate of guesses.
const mismatchPause = 200 * time.Millisecond

// Compare returns the names of those settings whose stored values are not the given ones. It lets a
// client that knows a secret find out whether the connector has it.
func (w *Worker) Compare(ctx context.Context, name string, given map[string]string) ([]string, error) {
	stored, err := w.find(ctx, name)
	if err != nil {
		return nil, err
	}
	select {
	case w.comparing <- struct{}{}:
		defer func() { <-w.comparing }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	different := []string{}
	for _, setting := range slices.Sorted(maps.Keys(given)) {
		value, set := stored.Config[setting]
		if !set || subtle.ConstantTimeCompare([]byte(value), []byte(given[setting])) == 0 {
			different = append(different, setting)
		}
	}
	if len(different) > 0 {
		time.Sleep(mismatchPause) // also if the caller has left
	}
	return different, nil
}

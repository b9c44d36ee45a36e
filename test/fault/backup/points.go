//go:build linux

package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/moldau/moldau/internal/kafka/backupapi"
	"github.com/moldau/moldau/test/harness/nodes"
)

// points lists the bucket's points from the first mark on.
func (o *original) points(ctx context.Context) (all []backupapi.Point, _ error) {
	err := o.command(ctx, &all, "backup", "ls", "--from", "file://"+o.bucket)
	all = slices.DeleteFunc(all, func(p backupapi.Point) bool { return p.Number < o.marks[0].point })
	return all, err
}

// choose returns count points, oldest first: the newest, those of marks for up to half of the rest, and
// others at even distances.
func (o *original) choose(all []backupapi.Point, count int) []backupapi.Point {
	var marked, others []backupapi.Point
	for _, p := range all[:len(all)-1] {
		if o.markOf(p).point == p.Number && len(marked) < count/2 {
			marked = append(marked, p)
		} else {
			others = append(others, p)
		}
	}
	chosen := append(marked, all[len(all)-1])
	for i, n := 0, count-len(chosen); i < n; i++ {
		chosen = append(chosen, others[(2*i+1)*len(others)/(2*n)])
	}
	slices.SortFunc(chosen, func(a, b backupapi.Point) int { return a.Time.Compare(b.Time) })
	return chosen
}

// markOf returns the last mark whose promises a point must keep.
func (o *original) markOf(p backupapi.Point) (last mark) {
	for _, m := range o.marks {
		if m.point <= p.Number {
			last = m
		}
	}
	return last
}

// restorePoints restores the newest point to the original's prefix, and before that the others to their own.
func (o *original) restorePoints(ctx context.Context, count int) error {
	all, err := o.points(ctx)
	if err != nil {
		return err
	}
	before, err := digest(o.bucket)
	if err != nil {
		return err
	}
	undone := 0
	legsTiered := false
	for i, point := range o.choose(all, count) {
		d := &drill{original: o, point: point, mark: o.markOf(point), download: i%4 >= 2, takesOver: i == count-1, oldState: i == count/2}
		if after, err := digest(o.bucket); err != nil || after != before {
			return errors.Join(err, errors.New("a restore to another prefix has changed the backup"))
		}
		if err := d.run(ctx, []int{1, nodes.Count}[i%2]); err != nil {
			return fmt.Errorf("point %d: %w", point.Number, err)
		}
		undone += d.undone
		legsTiered = legsTiered || slices.Contains(d.nowTiered, legsTopic)
	}
	const enough = 10 // points, for the slow teller to be caught at one
	if count >= enough && undone == 0 {
		return errors.New("no point has cut through a transaction")
	}
	if count >= enough && !legsTiered {
		return errors.New("no point was large enough for the legs to be read from the bucket")
	}
	say("%d of %d points were restored and are right; they cut through %d transactions", count, len(all), undone)
	return nil
}

// digest covers the names and contents of the files below dir.
func digest(dir string) (string, error) {
	h := sha256.New()
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		fmt.Fprintf(h, "%s %d %s", path, len(content), content)
		return err
	})
	return string(h.Sum(nil)), err
}

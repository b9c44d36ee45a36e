package metadata

import (
	"testing"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// extend returns img after a new timeline, if begin is set, and so many records.
func extend(t *testing.T, img *Image, begin bool, records int) *Image {
	t.Helper()
	var recs []Record
	if begin {
		recs = append(recs, img.NextTimeline(ids.NewUUID()))
	}
	for range records {
		recs = append(recs, &FeatureLevelRecord{Name: GroupFeature, FeatureLevel: 1})
	}
	d := NewDelta(img)
	for _, rec := range recs {
		if err := d.Replay(rec); err != nil {
			t.Fatal(err)
		}
	}
	return d.Apply(img.Offset+1, 1)
}

func TestLineage(t *testing.T) {
	backup := extend(t, &Image{}, true, 3)
	sameTerm, laterTerm := extend(t, backup, false, 1), extend(t, backup, true, 1)
	restored, aged := extend(t, backup, true, 50), backup
	for range timelinesMax + 1 {
		aged = extend(t, aged, true, 0)
	}
	for name, c := range map[string]struct {
		img  *Image
		seen Position
		want Lineage
	}{
		"itself":                          {backup, backup.Position(), Descends},
		"a later timeline":                {restored, backup.Position(), Descends},
		"one record lost":                 {backup, sameTerm.Position(), Diverged},
		"one record lost, and overtaken":  {restored, sameTerm.Position(), Diverged},
		"a timeline lost":                 {backup, laterTerm.Position(), Diverged},
		"a timeline lost, and overtaken":  {restored, laterTerm.Position(), Diverged},
		"restored from before timelines":  {&Image{}, backup.Position(), Diverged},
		"no position":                     {restored, Position{}, Unknown},
		"older than the image remembers":  {aged, backup.Position(), Unknown},
		"the oldest that it can remember": {aged, laterTerm.Position(), Diverged},
	} {
		again, err := ReadSnapshot(c.img.AppendSnapshot(nil), c.img.Offset, c.img.Epoch)
		if err != nil {
			t.Fatal(err)
		}
		if got, fromSnapshot := c.img.Lineage(c.seen), again.Lineage(c.seen); got != c.want || fromSnapshot != c.want || again.Position() != c.img.Position() {
			t.Errorf("%s: lineage %d, and %d from a snapshot; want %d", name, got, fromSnapshot, c.want)
		}
	}
}

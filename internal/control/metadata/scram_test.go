package metadata

import (
	"fmt"
	"strings"
	"testing"
)

func TestSnapshotRemembersThatThereWereUsers(t *testing.T) {
	set := &ScramRecord{User: "a", Mechanism: 1, Credential: &ScramCredential{Salt: []byte("s"), StoredKey: []byte("key"), ServerKey: []byte("key")}}
	if text := fmt.Sprintf("%v %+v", set, set); strings.Contains(text, "107 101 121") {
		t.Errorf("a key is printed: %s", text)
	}
	img := new(Image)
	for i, rec := range []Record{&FeatureLevelRecord{Name: VersionFeature, FeatureLevel: SecurityVersion}, set, &ScramRecord{User: "a", Mechanism: 1}} {
		d := NewDelta(img)
		if err := d.Replay(rec); err != nil {
			t.Fatal(err)
		}
		var err error
		if img, err = ReadSnapshot(d.Apply(img.Offset+1, 1).AppendSnapshot(nil), img.Offset+1, 1); err != nil {
			t.Fatal(err)
		}
		if img.HadScramUsers() != (i > 0) || img.scram.Len() != i%2 {
			t.Fatalf("after %+v: HadScramUsers is %v, with %d users", rec, img.HadScramUsers(), img.scram.Len())
		}
	}
}

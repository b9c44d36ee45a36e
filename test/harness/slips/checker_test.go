package slips

import (
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/vfs"
)

var (
	first  = partitionID{topic: "t", topicID: ids.TopicID{1}}
	second = partitionID{topic: "t", topicID: ids.TopicID{2}}
)

func acked(l *ledger, key string, tombstone bool) *entry {
	e := l.add(first, key, tombstone)
	l.acknowledge(e, int64(len(l.entries)-1))
	return e
}

func serve(entries ...*entry) []served {
	var records []served
	for _, e := range entries {
		records = append(records, served{offset: e.offset, key: e.key, value: e.value, tombstone: e.tombstone})
	}
	return records
}

func wantError(t *testing.T, err error, prefix string) {
	t.Helper()
	if (err == nil) != (prefix == "") || err != nil && !strings.HasPrefix(err.Error(), prefix) {
		t.Errorf("got the error %v, want %q", err, prefix)
	}
}

func TestOnlyWhatASlipDestroysIsExcused(t *testing.T) {
	for _, c := range []struct {
		name          string
		before, after presence
		want          duty
	}{
		{"another copy is left", mounted, mounted, owesService},
		{"the last copy is wiped", mounted, nowhere, owesNothing},
		{"the last copy is unmounted", mounted, detached, owesCopy},
		{"it was gone before", nowhere, nowhere, owesService},
	} {
		var l ledger
		e := acked(&l, "", false)
		l.tampered(copies{e.value: c.before}, copies{e.value: c.after})
		if gone := len(l.gone(nil)) > 0; e.duty != c.want || gone != (c.want != owesNothing) {
			t.Errorf("%s: the duty is %d, want %d; reported if no copy is left: %v", c.name, e.duty, c.want, gone)
		}
	}
}

func TestWhichRecordsNeedACopy(t *testing.T) {
	var l ledger
	acked(&l, "overwritten", false)
	last := acked(&l, "overwritten", false)
	acked(&l, "deleted", false)
	acked(&l, "deleted", true)
	acked(&l, "in doubt", false)
	l.add(first, "in doubt", false)
	l.acknowledge(l.add(second, "", false), 0)
	l.topicDeleted(second.topicID)
	l.metadataGoesBack()
	if gone := l.gone(nil); len(gone) != 1 || gone[0] != last {
		t.Errorf("got %v, want %v", gone, last)
	}
}

func TestWhichFilesAreCopies(t *testing.T) {
	want := copies{
		"/data/a/t-0/0.log":            mounted,
		"/data/a/t-0/0.log.swap":       mounted,
		"/data/a/t-0.1f-stray/0.log":   mounted,
		"/data/a.unmounted/t-0/0.log":  detached,
		"/data/a/t-0.1f-delete/0.log":  nowhere,
		"/data/a/t-0/0.log.deleted":    nowhere,
		"/elsewhere/a/t-0/another.log": nowhere,
	}
	files := make(map[string][]byte)
	for path := range want {
		files[path] = record.NewBuilder().Append(0, nil, []byte(path)).MustBuild()
	}
	disk := vfs.NewMem()
	if err := replaceTree(disk, "/data", files); err != nil {
		t.Fatal(err)
	}
	found := make(copies)
	if err := found.addDisk(disk, "/data"); err != nil {
		t.Fatal(err)
	}
	for path := range want {
		if found[path] != want[path] {
			t.Errorf("%s: got %d, want %d", path, found[path], want[path])
		}
	}
}

func TestReplicasMustAgree(t *testing.T) {
	var l ledger
	old, current := acked(&l, "k", false), acked(&l, "k", false)
	erased, tombstone := acked(&l, "erased", false), acked(&l, "erased", true)
	aborted := l.add(first, "aborted", false)
	aborted.aborted = true
	for _, c := range []struct {
		partition  partitionID
		one, other []served
		want       string
	}{
		{first, serve(current), serve(old, current, erased, tombstone), ""},
		{first, serve(current), serve(old), "replicas differ"},
		{first, serve(current), serve(current, erased), "replicas differ"},
		{first, serve(current), nil, "replicas differ"},
		{first, serve(aborted), serve(aborted), "aborted read"},
		{second, serve(current), serve(current), "deleted topic served"},
	} {
		_, err := l.agreedView(c.partition, map[int32][]served{1: c.one, 2: c.other})
		wantError(t, err, c.want)
	}
}

func TestAcknowledgedRecordsMustBeServed(t *testing.T) {
	var l ledger
	plain, erased := acked(&l, "", false), acked(&l, "erased", false)
	acked(&l, "erased", true)
	moved := serve(plain)
	moved[0].offset++
	for _, c := range []struct {
		records []served
		want    string
	}{
		{serve(plain), ""},
		{nil, "lost write"},
		{moved, "lost write"},
		{serve(plain, erased), "deleted key served"},
	} {
		_, err := l.unserved(map[partitionID]view{first: newView(c.records)})
		wantError(t, err, c.want)
	}
	l.metadataGoesBack()
	if lacking, err := l.unserved(nil); err != nil || len(lacking) != 1 || lacking[0] != plain {
		t.Errorf("with old metadata: got %v and %v, want %v", lacking, err, plain)
	}
}

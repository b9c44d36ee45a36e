package quorum

import (
	"encoding/binary"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/log"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// checkTail returns an error if the uncommitted end of the log has lost an entry that had been
// synced. Entries are written in groups, each only after the previous one is synced, and every
// entry records where its group begins. An intact entry of a later group therefore proves that a
// damaged entry before it was synced, and may have been acknowledged. A power loss can tear only
// the last group.
//
// Opening the log detects damage at or below the commit index. Damage in the last group cannot be
// distinguished from a torn write (ADR 0017). If cut is not 0, the entries from cut on were being
// replaced by those of a later leader, and any state of them is acceptable.
func checkTail(fsys vfs.FS, dir string, commit, cut uint64) error {
	names, err := fsys.List(dir)
	if err != nil {
		return fmt.Errorf("listing the metadata directory: %w", err)
	}
	var segments []string // those with entries after the commit index, in order
	for _, name := range names {
		base, isLog := strings.CutSuffix(name, ".log")
		n, err := strconv.ParseUint(base, 10, 64)
		if !isLog || err != nil || !log.IsSegmentFile(name) {
			continue
		}
		if n <= commit+1 {
			segments = segments[:0]
		}
		segments = append(segments, name)
	}
	t := tailChecker{commit: commit, cut: cut}
	for _, name := range segments {
		content, err := vfs.ReadFile(fsys, filepath.Join(dir, name), defaultSegmentBytes+batchBytesMax)
		if err != nil {
			return err
		}
		if err := t.check(content); err != nil {
			return fmt.Errorf("%w %s: %w", ErrDamaged, filepath.Join(dir, name), err)
		}
	}
	return nil
}

// tailChecker scans the end of the log, one segment at a time.
type tailChecker struct {
	commit  uint64
	cut     uint64
	next    uint64 // the index expected next; 0 before the first entry
	damaged bool   // the entry at next is damaged
}

func (t *tailChecker) check(content []byte) error {
	for !t.damaged && len(content) > 0 {
		index, _, rest := decodeFirstEntry(content)
		if index == 0 || t.next > 0 && index != t.next {
			t.damaged = true
			t.next = max(t.next, t.commit+1)
			break
		}
		t.next = index + 1
		content = rest
	}
	if !t.damaged || t.cut > 0 && t.next >= t.cut {
		return nil
	}
	for ; len(content) >= record.HeaderBytes; content = content[1:] {
		if offset := binary.BigEndian.Uint64(content); offset <= t.next || offset > t.next+groupMax {
			continue
		}
		if index, group, _ := decodeFirstEntry(content); group > t.next {
			return fmt.Errorf("entry %d is damaged and had been synced before entry %d was written", t.next, index)
		}
	}
	return nil
}

// groupMax exceeds the number of uncommitted entries that a log can have.
const groupMax = 1 << 24

// decodeFirstEntry decodes the entry at the start of p. The index is 0 if p does not start with an
// intact entry.
func decodeFirstEntry(p []byte) (index, group uint64, rest []byte) {
	b, rest, err := record.First(p)
	if err != nil {
		return 0, 0, nil
	}
	e, group, err := readEntry(b)
	if err != nil {
		return 0, 0, nil
	}
	return e.GetIndex(), group, rest
}

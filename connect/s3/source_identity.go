package s3

import (
	"fmt"
	"slices"
)

// An identity tells the file of a position from another of the same name. It is zero in an offset that
// a user or Moldau 0.2.0 has stored.
type identity struct {
	etag     string // as last listed; if it differs, the checksum decides
	checksum string // of the content
	earlier  int64  // how many files of the series were before it
}

const offsetAdvice = "to read the files anew, stop the connector and reset its offsets; " +
	`to go on from the position, store that offset again without "checksum"`

// mayBeReplaced reports whether the file of a position has to be compared with it.
func (p position) mayBeReplaced(f file) bool { return p.checksum != "" && p.etag != f.ETag }

// resumeIn returns the position in a file with a checksum, given the stored position of its series.
func (s *source) resumeIn(f file, checksum string, at position) (position, error) {
	switch {
	case at.file != f.first:
		at = position{file: f.first}
	case at.checksum == "" || at.checksum == checksum:
	case s.generic && at.done:
		s.task.Logger.Warn("a file was replaced after it was read; reading the new one from its start", "key", f.Key)
		at = position{}
	default:
		return at, fmt.Errorf("it is not the file of which %d records were read: it was replaced, or its topic or bucket was created anew; %s", at.records, offsetAdvice)
	}
	at.identity = identity{etag: f.ETag, checksum: checksum, earlier: f.earlier}
	return at, nil
}

// checkEarlier returns an error if files before a position cannot have been read. Files expire oldest
// first, so their number can only fall, and the position's own is the last to go. firsts has the first
// offsets of the series' files, in order.
func (p position) checkEarlier(of series, firsts []int64) error {
	earlier, listed := slices.BinarySearch(firsts, p.file)
	if p.checksum == "" || int64(earlier) <= p.earlier && (listed || !p.done || earlier == 0) {
		return nil
	}
	return fmt.Errorf("topic %q, partition %d has other files up to offset %d than were read: some were added late, or the topic or the bucket was created anew; %s",
		of.topic, of.partition, p.file, offsetAdvice)
}

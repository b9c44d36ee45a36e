package segment

import (
	"slices"
	"strconv"
	"strings"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// The suffixes of the files that are named after an offset, as in Apache Kafka.
const (
	LogSuffix       = ".log"
	IndexSuffix     = ".index"
	TimeIndexSuffix = ".timeindex"
	TxnIndexSuffix  = ".txnindex"
	SnapshotSuffix  = ".snapshot" // a producer snapshot
)

// These suffixes follow one of the above while a file enters or leaves the log.
const (
	DeletedSuffix = ".deleted" // left the log; removed once no reader holds it
	CleanedSuffix = ".cleaned" // being written by the cleaner
	SwapSuffix    = ".swap"    // complete, and about to replace the segments it was cleaned from
)

// Suffixes lists the files that make up a segment. Callers must not modify it.
var Suffixes = []string{LogSuffix, IndexSuffix, TimeIndexSuffix, TxnIndexSuffix}

// Stage is the progress of a segment that the cleaner writes. It determines the file names.
type Stage int32

const (
	// StageLive is an ordinary segment of the log.
	StageLive Stage = iota
	// StageCleaned is not part of the log yet. Its names end in .cleaned.
	StageCleaned
	// StageSwap is durable and may already be read. Its names end in .swap, unless the final
	// rename is in progress.
	StageSwap
)

var stageSuffix = [...]string{StageLive: "", StageCleaned: CleanedSuffix, StageSwap: SwapSuffix}

// FileName returns the base offset as 20 digits, followed by the suffix.
func FileName(base ids.Offset, suffix string) string {
	var b [20 + 32]byte
	digits := strconv.AppendInt(b[32:32], int64(base), 10)
	name := b[:0]
	for range 20 - len(digits) {
		name = append(name, '0')
	}
	name = append(name, digits...)
	return string(append(name, suffix...))
}

// ParseFileName splits a name into its offset and everything after the digits. It accepts only the
// suffixes that a broker uses.
func ParseFileName(name string) (base ids.Offset, suffix string, ok bool) {
	if len(name) < 20 || strings.ContainsAny(name[:20], "+-") {
		return 0, "", false
	}
	kind := name[20:]
	for _, stage := range [...]string{vfs.TmpSuffix, DeletedSuffix, SwapSuffix, CleanedSuffix} {
		kind = strings.TrimSuffix(kind, stage)
	}
	if kind != SnapshotSuffix && !slices.Contains(Suffixes, kind) {
		return 0, "", false
	}
	n, err := strconv.ParseInt(name[:20], 10, 64)
	if err != nil {
		return 0, "", false
	}
	return ids.Offset(n), name[20:], true
}

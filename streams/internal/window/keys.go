package window

import "github.com/moldau/moldau/streams/internal/state"

// The namespaces of a store. In the comments, KEY is the encoded key of a record, and (KEY) is KEY
// behind its length.
const (
	// spaceRows has the rows: of fixed windows by END KEY, and of all others by (KEY) END START.
	// Sessions get here when they close.
	spaceRows = state.SpaceData
	// spaceIndex orders the rows that are stored by key by time: END START KEY.
	spaceIndex = state.SpaceTimers
	// spaceEmitted has one value: a time such that all windows that end up to it have been emitted.
	spaceEmitted = state.SpaceOperator
	// spaceOpen has the rows of open sessions by (KEY) START. The time of a row is its session's end.
	spaceOpen = state.SpaceOperator + 1
	// spaceStarts has the starts of the open sessions of each KEY, in order.
	spaceStarts = state.SpaceOperator + 2
	// spaceCloseTimers has a timer START KEY for each open session, at or before its end.
	spaceCloseTimers = state.SpaceOperator + 3
)

// present is the value of an index entry, as stored values cannot be empty.
var present = []byte{1}

// The functions that make a key overwrite buf, which may be nil.

func fixedKey(buf, key []byte, end int64) []byte {
	return append(state.AppendTime(append(buf[:0], spaceRows), end), key...)
}

func keyPrefix(buf []byte, space byte, key []byte) []byte {
	return state.AppendKey(append(buf[:0], space), key)
}

func rowKey(buf, key []byte, span Span) []byte {
	return appendSpan(keyPrefix(buf, spaceRows, key), span)
}

func indexKey(buf, key []byte, span Span) []byte {
	return append(appendSpan(append(buf[:0], spaceIndex), span), key...)
}

func openKey(buf, key []byte, start int64) []byte {
	return state.AppendTime(keyPrefix(buf, spaceOpen, key), start)
}

func appendSpan(dst []byte, span Span) []byte {
	return state.AppendTime(state.AppendTime(dst, span.End), span.Start)
}

func readSpan(b []byte) Span {
	return Span{Start: state.ReadTime(b[state.TimeBytes:]), End: state.ReadTime(b)}
}

// timeSpace returns the namespace that has a key for each row in spaceRows, ordered by end.
func (s Spec) timeSpace() byte {
	if s.Kind == Fixed {
		return spaceRows
	}
	return spaceIndex
}

// splitTimeKey decodes a key of timeSpace.
func (s Spec) splitTimeKey(timeKey []byte) (key []byte, span Span) {
	if s.Kind == Fixed {
		end := state.ReadTime(timeKey[1:])
		return timeKey[1+state.TimeBytes:], Span{end - s.Size, end}
	}
	return timeKey[1+2*state.TimeBytes:], readSpan(timeKey[1:])
}

// rowKey returns the key of a window in spaceRows.
func (s Spec) rowKey(buf, key []byte, span Span) []byte {
	if s.Kind == Fixed {
		return fixedKey(buf, key, span.End)
	}
	return rowKey(buf, key, span)
}

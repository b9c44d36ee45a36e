package wire

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The tagged fields of docs/develop/format/extensions.md. Each starts with a version, and a reader treats
// another version, or a malformed value, as a missing field. A later release may append to a value
// without changing its version.
const (
	historyTag    = 10_101 // of DescribeCluster
	activityTag   = 10_102 // of DescribeCluster
	rebalanceTag  = 10_103 // of ListGroups, and of each group in its response
	drainingTag   = 10_140 // of DescribeCluster, and of each broker in its response
	gapsTag       = 10_141 // of ListGroups, and of each group in its response
	unstartedTag  = 10_149 // of each group in a ListGroups response that has gaps asked for
	candidatesTag = 10_142 // of each topic in an ElectLeaders request

	hiddenProducersTag = 10_110 // of ListTransactions

	extensionVersion = 1
)

// newExtension returns the start of a field's value.
func newExtension() []byte { return []byte{extensionVersion} }

// openExtension returns a reader of a field's value after the version.
func openExtension(tags *kmsg.Tags, wanted uint32) (r *kbin.Reader, ok bool) {
	tags.Each(func(tag uint32, b []byte) {
		if tag == wanted && len(b) > 0 && b[0] == extensionVersion {
			r = &kbin.Reader{Src: b[1:]}
		}
	})
	return r, r != nil
}

// appendList appends a count and the items.
func appendList[T any](b []byte, items []T, appendItem func([]byte, T) []byte) []byte {
	b = kbin.AppendUvarint(b, uint32(len(items)))
	for _, item := range items {
		b = appendItem(b, item)
	}
	return b
}

// readList reads what appendList wrote. More than limit items make the reader fail.
func readList[T any](r *kbin.Reader, limit int, readItem func() T) (items []T) {
	n := r.Uvarint()
	if uint64(n) > uint64(limit) {
		r.Span(len(r.Src) + 1)
	}
	for ; n > 0 && r.Ok(); n-- {
		items = append(items, readItem())
	}
	return items
}

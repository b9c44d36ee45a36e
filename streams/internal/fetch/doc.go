// Package fetch reads the committed records of partitions, each at its own pace.
//
// A [Fetcher] keeps one fetch in flight to each broker, for the cursors that have room. A [Cursor]
// holds the batches as they came, and decodes a few at a time on the goroutine that reads it.
//
// The connections, the protocol and the decoding are franz-go's. Its consumer is not used because
// the runtime needs three things that it does not offer: the end of a partition also from a
// response without records, so that a join knows that an input is idle; the position after
// markers, aborted and compacted records; and a bound on decoded records, which can be a hundred
// times the size of the response.
package fetch

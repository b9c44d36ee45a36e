// Package txn is the transaction coordinator of one partition of __transaction_state, as a pure
// shard (KIP-98, KIP-360, KIP-664, KIP-890). A request and the time go in; records, responses and
// markers to send come out.
//
// A transactional id is in one of six states, each of which is one record of the log:
//
//	Empty ──add──▶ Ongoing ──commit──▶ PrepareCommit ──markers written──▶ CompleteCommit
//	                  └─abort, timeout, new producer─▶ PrepareAbort ──────▶ CompleteAbort
//
// A Prepare record is the decision. Once it is committed, the producer gets its response and the
// markers are sent; a coordinator that loads one sends them again. A complete transaction is
// followed by the next (add) or by a new producer (Empty).
//
// The transitions are functions of a state value (transition.go). Requests that arrive while
// markers are being written wait for them briefly (shard.go), where Apache Kafka has the client
// back off and retry. Records are Apache Kafka's (record.go, docs/develop/format/transaction-state.md).
//
// Goroutines, locks, files: none.
package txn

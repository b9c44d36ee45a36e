// Package quota finds the quota that applies to a client and accounts for what the client uses.
//
// The quotas themselves are metadata (metadata.Quotas). Accounts holds one token bucket for each
// group of clients that shares a quota. It only computes delays: the server, the handlers and the
// controller enforce them. Every node has its own Accounts, so quotas are per node (ADR 0041).
//
// Goroutines: none. Locks: ledger.mu, a leaf. Files: none.
//
// Kafka counterpart: ClientQuotaManager and its subclasses, and the rates of ConnectionQuotas.
package quota

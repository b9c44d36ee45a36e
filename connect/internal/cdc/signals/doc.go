// Package signals reads Debezium's signals about snapshots, and applies them to a ledger.
package signals

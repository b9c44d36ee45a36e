// Package cdc turns rows and their changes into records with Debezium's keys and envelope. With the
// packages below it, it is what the connectors for change data capture share. A connector supplies
// the mapping of each column's type, and the source block of each event.
package cdc

// Package event adds to the events of package cdc what is PostgreSQL's: the source block, the columns
// of the catalog, and the keys that replication cannot send.
package event

// Package search has the sink connector for OpenSearch and Elasticsearch. It takes the class name and
// the settings of Confluent's Elasticsearch sink. docs/use/connect/search.md describes it.
//
// A record's key is its document's ID and its offset is the document's external version, so the
// server ignores a record that is written again, or late by a task that has lost its partition.
package search

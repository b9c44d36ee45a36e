// Package mirror is a source connector that copies topics from any Kafka cluster into the worker's:
// records with their partitions, timestamps and headers, topic configs, and the offsets of consumer
// groups. It takes the settings and the source offsets of MirrorMaker 2.
//
// Every task lists the source's topics for itself and takes the partitions that hash to its ID, so
// tasks need no coordination. For each partition it keeps an index from source to target offsets,
// which it stores among the connector's source offsets; see docs/develop/format/mirror-offsets.md.
package mirror

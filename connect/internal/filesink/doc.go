// Package filesink is the sink that the S3 and HDFS connectors share: it writes each record to exactly
// one file of a [Store].
//
// The records of a partition are buffered on local disk until a rotation ends their batch. The batch
// is then committed through the partition's log in the store, which [commitLog] describes. Nothing
// depends on a batch being cut the same way twice, so the wall clock may rotate files and name
// directories, and a config may change between a crash and the restart. Commits run on goroutines of
// their own, which [committer] describes.
package filesink

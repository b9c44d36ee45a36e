// Package watermark works out how far event time has come in repartition topics.
//
// A repartition topic interleaves the records of several tasks, each as far into its input as it
// happens to be. So each of those tasks publishes the highest time that it has sent, a [Sent], in
// the metadata of its committed offsets. The topic itself carries nothing but records.
//
// A reader takes a [Sample] of those offsets and of the partitions' ends. A [Tracker] turns samples
// into a [Mark], which holds for a task once it has read its partitions up to the sample's ends.
//
// The package is pure. Times are Unix milliseconds. docs/develop/adr/0053-watermarks.md has the reasons.
package watermark

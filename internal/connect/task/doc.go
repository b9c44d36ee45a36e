// Package task runs one task of a connector for a Connect worker. It opens the plugin's source or
// sink, passes records through transforms and converters, handles the records that fail, and commits
// offsets.
//
// [Run] makes one attempt, on its caller's goroutine, with Kafka clients of its own. Nothing is
// recovered within an attempt: after an error its caller makes another, which resumes at the stored
// offsets. An at-least-once source has a second goroutine, which stores offsets as the brokers
// acknowledge records. A sink's consumer calls back on its own goroutines, under the sink's mutex.
// One more goroutine watches for topics that are deleted or created again.
//
// Every call into a plugin is guarded, so that its panic is the task's error.
package task

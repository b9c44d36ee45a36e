// Package recordcmd implements moldau put and moldau cat, and moldau perf, which measures with the
// same producer and consumer.
//
// put reads its input on one goroutine and times records out on another. It reports
// acknowledgements from the goroutines of kgo, under producer.mu.
//
// cat prints on the command's goroutine, and watches the topics' metadata on another. With -g, the
// callbacks of kgo queue changes of the assignment for the goroutine that prints.
package recordcmd

// Package admin inspects and administers a cluster as a Kafka client: health, group lag, offset
// resets, queues and their dead letters, configs, traffic and the checks of moldau doctor. It works
// with any Kafka broker, imports nothing of the broker, and prints nothing.
//
// Results carry the JSON field names of the command line's -o json, which do not change from
// release to release. Group, member and client names in them are as the clients sent them: whoever
// shows them must escape them.
//
// Callers bound every function with the deadline of its context. Goroutines ask several brokers
// at once, and end with that context.
package admin

// Package topics gets the topics of an application ready before it reads a record.
//
// The user's topics are checked; only the brokers create a missing output. Internal topics are first claimed in the
// application's manifest, a compacted topic, and then created, so that `moldau streams reset` finds
// every one of them. The manifest also remembers the layout of each store, against which the next
// topology is compared. docs/format/streams-state.md describes it.
//
// Every step can be repeated and can race with other instances. So one loop retries the whole
// sequence, which also covers brokers that have not yet heard of a new topic.
package topics

// Package topics gets the topics of an application ready before it reads a record.
//
// The user's topics are checked; only the brokers create a missing output. Internal topics are first claimed in the
// application's manifest, a compacted topic, and then created, so that `moldau streams reset` finds
// every one of them. docs/develop/format/streams-state.md describes it.
//
// Before anything changes, a survey collects the facts from which package lineage decides whether the
// topology fits what earlier runs have left. [History] does the same for each task that is assigned.
//
// Every step can be repeated and can race with other instances. So one loop retries the whole
// sequence, which also covers brokers that have not yet heard of a new topic.
package topics

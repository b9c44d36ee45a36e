// Package store keeps the schema registry's state in its topic: it follows the topic, and appends to it
// in transactions.
//
// Any instance may write at any time without harm. All use one transactional id, so the brokers let
// only the last one that took it over commit, and that one has read all that the others committed.
// Package election only keeps instances from taking the id from each other all the time.
package store

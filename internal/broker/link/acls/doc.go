// Package acls makes the ACLs of a link's source follow (ADR 0068).
//
// A rule for topics becomes one literal rule for each of the link's topics that it covers, so that no pattern reaches
// a topic that is not the link's, now or later. Rules for groups and transactional ids are copied as they are. The link
// commits a note with each rule that it creates, and removes no rule without one. The rules of a topic become this
// cluster's own when the topic becomes writable.
//
// A Follower keeps nothing between rounds, and has no goroutines. Its lock is held during a whole round.
package acls

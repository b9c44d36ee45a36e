// Package acl decides who may do what, as Apache Kafka's StandardAuthorizer does.
//
// A [Set] is an immutable collection of rules, which the metadata image holds. A [Policy] is what a
// node's configuration adds to them. Everything here is pure and safe for concurrent use.
package acl

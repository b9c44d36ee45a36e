// Package election picks the instance of the schema registry that writes, by a Kafka group.
//
// The choice is advice. Two instances may both believe that they are the writer, and package store
// keeps that harmless. So an instance can act before its join completes, and can remove a member that
// it cannot connect to without waiting for that member's session to expire.
package election

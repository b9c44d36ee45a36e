// Package undelete has the messages with which clients list, bring back and purge deleted topics
// (ADR 0067). It has no state.
package undelete

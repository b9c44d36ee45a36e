// Package jsontree reads JSON into a tree that keeps what encoding/json drops and schemas need: the
// order of keys, the spelling of numbers and the position of every value.
package jsontree

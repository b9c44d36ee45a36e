// Package mask decides what a visitor of the console may not see of a record, and removes it.
//
// Parse reads the operator's Rules. Rules.For narrows them to the Policy of one visitor, and that
// gives the Mask of one record. A Mask works on text: the caller turns Avro and Protobuf into JSON first.
//
// Wherever something is in doubt, more is masked: the spelling of a name, its depth, data that cannot
// be parsed, and a visitor whose name or groups are unknown.
//
// The package does no I/O. Its values are immutable, and safe for concurrent use.
package mask

// Package transforms implements Kafka Connect's transforms and predicates, and two transforms that
// evaluate an expression.
//
// They give the same records as Kafka's and fail on the same ones, apart from what
// docs/reference/connect-differences.md lists. None modifies its input: a changed struct, map or list of
// headers is a new one. What a transform derives from a schema is cached by the schema's address, so
// records that share a schema also share the schema of the result.
package transforms

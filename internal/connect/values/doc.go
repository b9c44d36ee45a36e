// Package values holds the operations on Connect's data model that converters, transforms and sinks
// share: exact arithmetic on decimals, the numbers behind logical types, and a cache for results that
// are derived from a schema.
package values

// Package values holds what converters and transforms both do with the values of package connect:
// exact arithmetic on decimals, the numbers behind logical types, and a cache for what is derived
// from a schema.
package values

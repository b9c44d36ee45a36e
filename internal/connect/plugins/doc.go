// Package plugins finds a Connect worker's plugins by name and loads connector configs. It resolves
// variables, applies defaults, validates every setting of the connector, its converters and its
// transforms, and knows which values are secret.
//
// It starts nothing. A loaded [Connector] is immutable and safe for concurrent use.
package plugins

// Package datagen has source connectors that make up data, for trying a pipeline and for tests.
//
// Records are numbered from 0, and record n depends only on n, the kind and the seed. It belongs to
// source partition n modulo source.partitions, and each source partition has an offset of its own,
// so that the same records are written, each once, whatever the number of tasks.
package datagen

// Package topology is the graph of a Streams application, as data.
//
// The DSL adds nodes to a [Graph]. [Graph.Build] checks it and cuts it into sub-topologies, and
// [Topology.Resolve] derives the partitions of everything that the application owns from those of
// its input. The package is pure.
package topology

// Package connectkinds defines the sections connectors and tables of moldau apply. A table is stored
// as a connector, and each connector belongs to exactly one of the two sections.
//
// Moldau's worker masks secrets and compares them on request. Apache Kafka's returns them, so they
// are masked here.
package connectkinds

// Package schemas copies the subjects of a link's source registry to this cluster's, with their ids and versions
// (ADR 0068).
//
// The link notes a subject with its mode before it changes it. It keeps the subject in the mode READONLY, and in IMPORT
// only while it writes: in IMPORT a registry does not find a producer's schema if the version has inherited metadata.
// Nothing is overwritten or deleted permanently, because records may name any id.
//
// Goroutines: a few for requests, which end with the call. There are no locks besides those of one call.
package schemas

// Package custody decides how far a broker may believe the metadata about its replicas.
//
// Either side may have come back from an old copy. So a broker keeps a Ledger in each data
// directory, and compares it with the metadata before it registers (Assess). The Assessment says
// whether a replica that the metadata does not give the broker is deleted, kept or set aside, and
// its Report tells the controller what to correct.
//
// The package is pure: it has no goroutine, lock, clock or file.
package custody

// Package invariant states what must hold whatever happens.
//
// A broken invariant is a bug of this program, never a fault of a client, a
// peer or a disk. The binaries of make test panic at the spot; production
// gets the error back and fails what the invariant belongs to, a partition say,
// loudly and alone.
package invariant

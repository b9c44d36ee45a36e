package quorum

import "errors"

var (
	// ErrNotLeader is returned if this member is not the leader. There may be no leader at all.
	ErrNotLeader = errors.New("not the leader of the metadata quorum")

	// ErrStopped is returned after the node has stopped or failed. Node.Err has the cause.
	ErrStopped = errors.New("the metadata quorum is stopped on this node")

	// ErrOverloaded is returned if too many requests are queued. The queued ones are unaffected.
	ErrOverloaded = errors.New("too many metadata changes are waiting to be written")

	// ErrTooLarge is returned for a proposal that does not fit in an entry.
	ErrTooLarge = errors.New("the metadata change is too large for one entry")

	// ErrDamaged is returned if the metadata directory is corrupt or has lost data. Such a member
	// may have forgotten a vote or an acknowledged entry, so it never votes.
	ErrDamaged = errors.New("damaged metadata directory")

	// ErrForeign is returned if the metadata directory was written by other software, another node
	// or another quorum.
	ErrForeign = errors.New("foreign metadata directory")
)

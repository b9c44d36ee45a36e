package position

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/jackc/pglogrepl"
)

// A Timeline names a log. Positions in two logs have nothing to do with each other, except before
// the point at which one branched off the other.
type Timeline struct {
	// System is the identifier of the database cluster, which its standbys and backups share. It is
	// empty if the timeline is not known.
	System string
	// Number grows with each promotion or restore.
	Number int32
}

// CheckHistory returns an error unless the log of a server with the given history file has all that
// p has delivered. Each line of the file has an earlier timeline and the position at which it ended.
func (p Position) CheckHistory(history string) error {
	delivered := max(p.LSN, p.Commit)
	for _, part := range p.Parts {
		delivered = max(delivered, part.LSN)
	}
	for line := range strings.Lines(history) {
		fields := strings.Fields(line)
		if len(fields) < 2 || fields[0] != strconv.Itoa(int(p.Timeline.Number)) {
			continue
		}
		end, err := pglogrepl.ParseLSN(fields[1])
		if err == nil && end < delivered {
			return fmt.Errorf("the server was promoted or restored at %s, and lacks the changes up to %s that have been delivered", end, delivered)
		}
		return err
	}
	return fmt.Errorf("the server does not descend from timeline %d, from which changes have been delivered", p.Timeline.Number)
}

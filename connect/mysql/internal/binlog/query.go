package binlog

import "github.com/go-mysql-org/go-mysql/replication"

// A Session has what decides how the server has read a statement.
type Session struct {
	Database                               string
	ANSIQuotes, NoBackslashEscapes, Strict bool
	// Collation is one of the character set of the statement's text.
	Collation uint16
}

func decodeQuery(f frame) (q replication.QueryEvent, err error) {
	if err = q.Decode(f.body()); err == nil && f.kind() == replication.MARIADB_QUERY_COMPRESSED_EVENT {
		q.Query, err = inflate(q.Query)
	}
	return q, err
}

// The codes of a query event's first status variables, and bits of sql_mode.
const (
	statusFlags, statusMode, statusIncrement, statusCharsets, statusCatalog = 0, 1, 3, 4, 6

	modeANSIQuotes, modeNoBackslashEscapes, modesStrict = 1 << 2, 1 << 20, 3 << 21
)

// sessionOf reads the status variables up to the character sets. Both products write these first.
func sessionOf(q replication.QueryEvent) Session {
	const utf8mb4 = 45
	s := Session{Database: string(q.Schema), Collation: utf8mb4}
	for rest := q.StatusVars; len(rest) > 0; {
		switch value := rest[1:]; rest[0] {
		case statusFlags, statusIncrement:
			rest = value[4:]
		case statusCatalog:
			rest = value[1+int(value[0]):]
		case statusMode:
			s.ANSIQuotes = le.Uint64(value)&modeANSIQuotes != 0
			s.NoBackslashEscapes = le.Uint64(value)&modeNoBackslashEscapes != 0
			s.Strict = le.Uint64(value)&modesStrict != 0
			rest = value[8:]
		case statusCharsets:
			s.Collation = le.Uint16(value)
			return s
		default:
			return s
		}
	}
	return s
}

package db

import (
	"regexp"
	"time"
)

// A Table is a table or a view. Schema is MySQL's database.
type Table struct {
	Schema, Name string
	Type         string // as JDBC names it, such as "TABLE" or "VIEW"
}

func (t Table) String() string { return t.Schema + "." + t.Name }

// A Kind is a class of column types whose values have one form as text.
type Kind int

// The kinds. Stored offsets have checksums of their numbers, so new ones go last.
// An integer has the narrowest that holds it, except that Int64 includes unsigned ones.
const (
	Other Kind = iota // a type for which Confluent's connector has no field
	Text
	Boolean
	Int8
	Int16
	Int32
	Int64
	Float32
	Float64
	Numeric // PostgreSQL's, to which numeric.mapping applies
	Decimal // MySQL's
	Bytes   // as they are
	Hex     // bytes in PostgreSQL's text form
	Bits    // a big-endian number
	Year
	Date
	Time
	WallClock // a timestamp without a zone
	Instant   // one with an offset, or else in UTC
)

// A Column is a column of a result.
type Column struct {
	Name string
	Kind Kind
	// Precision is 0 for a number without a declared one. Scale is also the digits of a time's fraction.
	Precision, Scale int
	NotNull          bool

	// The rest is false or zero where the catalog does not tell, as for an expression.

	Serial  bool // the server numbers the rows
	Stamped bool // the server's clock is the default
	Unique  bool
	// Unordered says that the column's sequence is cached by sessions, cycles or descends.
	Unordered bool
	// Counter is the last number that the server has given out.
	Counter string
}

var (
	readsClock = regexp.MustCompile(`(?i)now\(|_timestamp|localtimestamp`)
	movesTime  = regexp.MustCompile(`(?i)date_trunc\('(minute|hour|day|week|month|quarter|year)|date_bin|date_format|interval|\bdate\b| [-+] `)
)

// stamps reports whether a column's default is the server's clock, neither shifted nor cut by more than a second.
func stamps(definition string) bool {
	return readsClock.MatchString(definition) && !movesTime.MatchString(definition)
}

// Whole reports whether the column's values are whole numbers.
func (c Column) Whole() bool {
	return c.Kind >= Int8 && c.Kind <= Int64 || (c.Kind == Numeric || c.Kind == Decimal) && c.Precision > 0 && c.Scale == 0
}

// A Description describes a table or the result of a query.
type Description struct {
	Columns []Column
	// Key indexes the columns of the primary key. It is empty unless a scan can resume by them.
	Key []int
	// Version changes with most statements that change the result of [Session.Storage].
	Version string
	// Filtered says that row-level security applies to the user.
	Filtered bool
}

// Server has what a session finds out when it begins.
type Server struct {
	// Blind, unless it is empty, says why the transactions that write the tables cannot be seen.
	Blind string
	// Start is about when the server was started, in seconds since 1970.
	Start int64
	// ZoneOffset is how far the server's default time zone is ahead of UTC at the time Opened.
	ZoneOffset time.Duration
	Opened     time.Time
}

// An Activity is a statement or transaction of another session, which may yet commit rows.
type Activity struct {
	ID   string
	Name string // for people
	// AgeMax, if not 0, tells the activity from a later one with the same ID.
	AgeMax time.Duration
}

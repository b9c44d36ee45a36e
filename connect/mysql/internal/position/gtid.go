package position

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/go-mysql-org/go-mysql/mysql"
)

// uuidLength is that of a UUID's text. The number of a MariaDB domain is shorter.
const uuidLength = 36

// A GTID names a transaction on every server that has it. The zero value names none.
type GTID struct {
	// Source is what numbers transactions: MySQL's UUID or UUID:TAG, or MariaDB's domain.
	Source string
	// Server is the ID of the MariaDB server that has made the transaction.
	Server uint32
	Number uint64
}

// OfMariaDB converts a GTID of MariaDB.
func OfMariaDB(g mysql.MariadbGTID) GTID {
	return GTID{Source: strconv.FormatUint(uint64(g.DomainID), 10), Server: g.ServerID, Number: g.SequenceNumber}
}

// SourceOf returns the Source of a GTID of MySQL.
func SourceOf(uuid string, tag mysql.Tag) string {
	if tag.String() == "" {
		return uuid
	}
	return uuid + ":" + tag.String()
}

func (g GTID) inDomain() bool { return len(g.Source) < uuidLength }

func (g GTID) String() string {
	number := strconv.FormatUint(g.Number, 10)
	if g.inDomain() {
		return g.Source + "-" + strconv.FormatUint(uint64(g.Server), 10) + "-" + number
	}
	return g.Source + ":" + number
}

// A run is the transactions of one source from first up to and including the GTID.
type run struct {
	GTID
	first uint64 // 0 in a MariaDB domain, where the last transaction stands for all before it
}

// A Set is an immutable set of transactions. The zero value is empty.
type Set struct {
	runs []run // sorted, and neither overlapping nor adjacent
}

// ParseSet reads the form of MySQL's gtid_executed or MariaDB's gtid_binlog_pos.
func ParseSet(text string) (s Set, err error) {
	switch text = strings.Join(strings.Fields(text), ""); {
	case strings.Contains(text, ":"):
		s, err = parseIntervals(text)
	case text != "":
		s, err = parseDomains(text)
	}
	if err != nil {
		return Set{}, fmt.Errorf("%.200q is not a set of GTIDs: %w", text, err)
	}
	return s, nil
}

func parseIntervals(text string) (s Set, _ error) {
	parsed, err := mysql.ParseMysqlGTIDSet(text)
	if err != nil {
		return s, err
	}
	for uuid, tags := range *parsed.(*mysql.MysqlGTIDSet) {
		for tag, intervals := range tags {
			for _, in := range intervals {
				if in.Start < 1 {
					return s, errors.New("numbers start at 1")
				}
				last := GTID{Source: SourceOf(uuid.String(), tag), Number: uint64(in.Stop - 1)}
				s.runs = append(s.runs, run{GTID: last, first: uint64(in.Start)})
			}
		}
	}
	slices.SortFunc(s.runs, func(a, b run) int { return a.compare(b.GTID) })
	return s, nil
}

// parseDomains keeps the highest GTID of a domain that has several, as in Debezium's offsets.
func parseDomains(text string) (s Set, _ error) {
	for element := range strings.SplitSeq(text, ",") {
		g, err := mysql.ParseMariadbGTID(element)
		if err != nil {
			return s, err
		}
		if !s.Has(OfMariaDB(*g)) {
			s = s.With(OfMariaDB(*g))
		}
	}
	return s, nil
}

func (r run) compare(g GTID) int {
	return cmp.Or(strings.Compare(r.Source, g.Source), cmp.Compare(r.Number, g.Number))
}

// find returns the place of the source's first run that ends at or after number, and whether there is one.
func (s Set) find(source string, number uint64) (int, bool) {
	i, _ := slices.BinarySearchFunc(s.runs, GTID{Source: source, Number: number}, run.compare)
	return i, i < len(s.runs) && s.runs[i].Source == source
}

func (s Set) lacks(r run) bool {
	i, found := s.find(r.Source, r.Number)
	return !found || s.runs[i].first > r.first
}

// Has reports whether a transaction is in s.
func (s Set) Has(g GTID) bool { return !s.lacks(run{GTID: g, first: g.Number}) }

// Contains reports whether each transaction of other is in s.
func (s Set) Contains(other Set) bool { return !slices.ContainsFunc(other.runs, s.lacks) }

// With returns the set after a transaction. In a MariaDB domain that becomes the last, whatever its number.
func (s Set) With(g GTID) Set {
	if g.Number == 0 {
		return s
	}
	added := run{GTID: g}
	if g.inDomain() {
		i, found := s.find(g.Source, 0)
		if found {
			return s.replace(i, i+1, added)
		}
		return s.replace(i, i, added)
	}
	added.first = g.Number
	from, _ := s.find(g.Source, g.Number-1)
	to := from
	for ; to < len(s.runs) && s.runs[to].Source == g.Source && s.runs[to].first <= g.Number+1; to++ {
		added.first = min(added.first, s.runs[to].first)
		added.Number = max(added.Number, s.runs[to].Number)
	}
	return s.replace(from, to, added)
}

func (s Set) replace(from, to int, r run) Set {
	return Set{runs: slices.Replace(slices.Clone(s.runs), from, to, r)}
}

// fromStart adds the transactions before the first that s has of each source.
func (s Set) fromStart() Set {
	runs := slices.Clone(s.runs)
	for i := range runs {
		if i == 0 || runs[i].Source != runs[i-1].Source {
			runs[i].first = min(runs[i].first, 1)
		}
	}
	return Set{runs: runs}
}

func (s Set) String() string {
	var text []byte
	for i, r := range s.runs {
		if r.inDomain() {
			text = append(text, ","+r.String()...)
			continue
		}
		if i == 0 || r.Source != s.runs[i-1].Source {
			text = append(text, ","+r.Source...)
		}
		text = fmt.Appendf(text, ":%d", r.first)
		if r.Number > r.first {
			text = fmt.Appendf(text, "-%d", r.Number)
		}
	}
	return strings.TrimPrefix(string(text), ",")
}

// MarshalText returns the form of String.
func (s Set) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText is ParseSet.
func (s *Set) UnmarshalText(text []byte) (err error) {
	*s, err = ParseSet(string(text))
	return err
}

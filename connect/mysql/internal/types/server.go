package types

import (
	"context"
	"fmt"
	"strconv"
)

// A Querier is one session with utf8mb4, the time zone UTC and an empty sql_mode.
type Querier interface {
	// Strings returns the result of a statement, with "" for NULL.
	Strings(ctx context.Context, query string, args ...any) ([][]string, error)
}

// A Server knows the collations and character sets of a server. It is not safe for concurrent use.
type Server struct {
	MariaDB bool

	collations map[int]collation   // by ID
	charsets   map[string]*charset // those that have been needed
}

type collation struct {
	name, charset string
	bytesMax      int // of a character
}

// prepare has text sent as it is stored, because the server would turn into "?" what it cannot convert.
// It also has the catalog show a generated invisible primary key, as the log does.
const prepare = "SET character_set_results = binary /*!80030 , show_gipk_in_create_table_and_information_schema = ON */"

// Since 10.10, MariaDB has collations with an ID for each character set.
const collationsQuery = `SELECT c.ID, c.COLLATION_NAME, CHARACTER_SET_NAME, MAXLEN
	FROM information_schema.COLLATIONS c JOIN information_schema.CHARACTER_SETS USING (CHARACTER_SET_NAME)
	/*M!101001 UNION SELECT a.ID, a.FULL_COLLATION_NAME, CHARACTER_SET_NAME, MAXLEN
	FROM information_schema.COLLATION_CHARACTER_SET_APPLICABILITY a JOIN information_schema.CHARACTER_SETS USING (CHARACTER_SET_NAME) */`

// ReadServer reads the collations, and prepares the session for [Column.Select].
func ReadServer(ctx context.Context, q Querier, mariaDB bool) (*Server, error) {
	if _, err := q.Strings(ctx, prepare); err != nil {
		return nil, fmt.Errorf("preparing the session: %w", err)
	}
	rows, err := q.Strings(ctx, collationsQuery)
	if err != nil {
		return nil, fmt.Errorf("reading the server's collations: %w", err)
	}
	s := &Server{MariaDB: mariaDB, collations: map[int]collation{}, charsets: map[string]*charset{}}
	for _, row := range rows {
		s.collations[count(row[0])] = collation{name: row[1], charset: row[2], bytesMax: max(count(row[3]), 1)}
	}
	return s, nil
}

// count reads a number of the catalog, where NULL means 0.
func count(text string) int {
	n, _ := strconv.Atoi(text)
	return n
}

func (s *Server) collation(id int) (collation, error) {
	c, ok := s.collations[id]
	if !ok {
		return c, fmt.Errorf("the log has text in collation %d, which the server does not list", id)
	}
	return c, nil
}

// Text converts a statement from the character set of a collation. What is no character becomes "?".
func (s *Server) Text(ctx context.Context, q Querier, collationID uint16, raw string) (string, error) {
	c, err := s.collation(int(collationID))
	if err != nil {
		return "", err
	}
	set, err := s.charset(ctx, q, c.charset)
	if err != nil {
		return "", err
	}
	text, _ := set.decode(raw)
	return text, nil
}

// setCharset gives a column its character set, unless its values are bytes.
func (s *Server) setCharset(ctx context.Context, q Querier, c *Column, name, collation string) (err error) {
	if name != "" && name != "binary" {
		c.Charset, c.Collation = name, collation
		c.encoding, err = s.charset(ctx, q, name)
	}
	return err
}

package sqlsink

import (
	"math"
	"slices"
	"strings"
)

// A table is what the database's catalog said about a table at one time.
type table struct {
	dialect     *dialect
	name        tableName
	quoted      string
	columns     []*column
	byName      map[string]*column
	uniqueKeys  map[string][]*column // by index
	needsInsert bool                 // it has row security or rules, which COPY does not apply

	deferrableKeys     [][]*column // those of uniqueKeys that ON CONFLICT cannot use
	triggers, cascades []string    // what changes rows beyond a statement, each with its kind
	restricted         bool        // row security applies to the user
	inheritedFrom      bool
	missedUpdate       bool  // an update has found no row
	copyRole           *role // nil until a change to a copy has needed it
}

// A column has what is needed to encode a value without loss.
type column struct {
	dialect      *dialect
	name, quoted string
	declared     string // its type, for messages
	kind         kind
	element      *column // of kindArray

	scale                   int  // the digits after the point of a number or of seconds, or anyScale
	precision               int  // the most digits of a decimal or of MySQL's BIT, or 0 if the database names the column in an overflow
	maxCharacters, maxBytes int  // 0 if there is no limit
	padded                  bool // values must have exactly the maximum length
	replacesNull            bool // NULL would become the current time
	generated               bool
	identity                bool   // GENERATED ALWAYS AS IDENTITY
	inexact                 bool   // a unique index takes some different values for equal
	trimmed                 bool   // trailing spaces are padding
	delimiter               byte   // between the elements of an array of this type; 0 for a comma
	collation               string // on MySQL
	lastField               string // of an interval without seconds: year, month, day, hour or minute
}

const anyScale = math.MaxInt

func newTable(d *dialect, name tableName) *table {
	return &table{dialect: d, name: name, quoted: d.quoteTable(name), byName: map[string]*column{}, uniqueKeys: map[string][]*column{}}
}

func (t *table) add(c *column) {
	c.dialect, c.quoted = t.dialect, t.dialect.quote(c.name)
	t.columns, t.byName[c.name] = append(t.columns, c), c
}

// setUniqueKeys takes rows of an index, one of its columns, and whether it compares that inexactly.
func (t *table) setUniqueKeys(rows [][]string) {
	for _, row := range rows {
		c := t.byName[row[1]] // nil for an expression
		t.uniqueKeys[row[0]] = append(t.uniqueKeys[row[0]], c)
		if c != nil && (row[2] == "t" || row[2] == "1") {
			c.inexact = true
		}
	}
}

func sameColumns(index, key []*column) bool {
	return len(index) == len(key) && !slices.ContainsFunc(index, func(c *column) bool { return !slices.Contains(key, c) })
}

// column returns the column that a field's name would select in SQL, quoted or else unquoted, or nil.
func (t *table) column(field string) *column {
	if c := t.byName[field]; c != nil {
		return c
	}
	if t.dialect == postgresDialect {
		return t.byName[lowerASCII(field)]
	}
	if i := slices.IndexFunc(t.columns, func(c *column) bool { return strings.EqualFold(c.name, field) }); i >= 0 {
		return t.columns[i]
	}
	return nil
}

// checkKey returns a rejection unless the columns are those of a unique index. Without one, MySQL
// would insert where it should update, and a delete could remove several rows.
func (t *table) checkKey(key []*column) error {
	for _, index := range t.uniqueKeys {
		if sameColumns(index, key) {
			return nil
		}
	}
	return rejectf("table %s has no primary or unique key on (%s); correct pk.fields, or run: ALTER TABLE %[1]s ADD UNIQUE (%[2]s)", t.quoted, columnList(key))
}

func columnList(columns []*column) string {
	return joinColumns(columns, ", ", func(name string) string { return name })
}

func joinColumns(columns []*column, separator string, term func(quoted string) string) string {
	terms := make([]string, len(columns))
	for i, c := range columns {
		terms[i] = term(c.quoted)
	}
	return strings.Join(terms, separator)
}

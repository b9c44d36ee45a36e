package types

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/go-sql-driver/mysql"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
)

const columnsQuery = `SELECT COLUMN_NAME, DATA_TYPE, COLUMN_TYPE, IS_NULLABLE, COLUMN_KEY, COALESCE(CHARACTER_MAXIMUM_LENGTH, NUMERIC_PRECISION),
	COALESCE(NUMERIC_SCALE, DATETIME_PRECISION), CHARACTER_SET_NAME, COLLATION_NAME, COLUMN_DEFAULT IS NOT NULL, COLUMN_DEFAULT, EXTRA
	FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = ? AND TABLE_NAME = ? ORDER BY ORDINAL_POSITION`

// An entry is a row of columnsQuery.
type entry struct {
	name, dataType, columnType string
	notNull, inKey             bool
	length, scale              int
	charset, collation         string
	hasDefault                 bool
	defaultText, extra         string
}

func entryOf(row []string) entry {
	return entry{
		name: row[0], dataType: row[1], columnType: row[2], notNull: row[3] == "NO", inKey: row[4] == "PRI",
		length: count(row[5]), scale: count(row[6]), charset: row[7], collation: row[8],
		hasDefault: row[9] == "1", defaultText: row[10], extra: row[11],
	}
}

// Columns returns the columns that a table has now, or nil if there is no such table.
func (s *Server) Columns(ctx context.Context, q Querier, table cdc.Name) (columns []Column, _ error) {
	rows, err := q.Strings(ctx, columnsQuery, table.Schema, table.Table)
	if err != nil {
		return nil, fmt.Errorf("reading the columns of %s: %w", table, err)
	}
	var key []string
	for _, row := range rows {
		e := entryOf(row)
		c := e.column()
		if err := s.setCharset(ctx, q, &c, e.charset, e.collation); err != nil {
			return nil, err
		}
		c.preset = e.preset(c, s.MariaDB)
		columns = append(columns, c)
		if e.inKey {
			key = append(key, c.Name)
		}
	}
	if key, err = orderKey(ctx, q, table, key); err != nil {
		return nil, fmt.Errorf("reading the key of %s: %w", table, err)
	}
	for i := range columns {
		columns[i].Key = 1 + slices.Index(key, columns[i].Name)
	}
	return columns, nil
}

const oldFormat = "it is stored in the format of MariaDB 5.3, which the log does not describe; " +
	"run ALTER TABLE ... FORCE with mysql56_temporal_format=ON"

func (e entry) column() Column {
	c := Column{Name: e.name, Type: e.dataType, NotNull: e.notNull}
	switch e.dataType {
	case "enum", "set":
		c.Members = parseMembers(e.columnType)
		return c
	case "geomcollection":
		c.Type = "geometrycollection"
	case "char", "varchar", "binary", "varbinary", "bit", "decimal":
		c.Length, c.Scale = e.length, e.scale
	case "time", "datetime", "timestamp":
		c.Scale = e.scale
	case "float":
		c.scaled = strings.Contains(e.columnType, ",")
	}
	c.Unsigned = strings.Contains(e.columnType, " unsigned")
	switch {
	case strings.Contains(e.columnType, "mariadb-5.3"):
		c.unreadable = oldFormat
	case e.columnType == "year(2)":
		c.unreadable = "queries do not show the century of YEAR(2); change it to YEAR"
	case c.family() == unknown:
		c.unreadable = "its type " + c.Type + " is not supported; change it"
	}
	return c
}

const quoted = `'(?:[^']|'')*'`

var (
	memberText = regexp.MustCompile(`x?` + quoted)
	unescaper  = strings.NewReplacer(`''`, `'`, `\\`, `\`, `\0`, "\x00", `\n`, "\n", `\r`, "\r")
)

// unquote reads a match of memberText.
func unquote(text string) string {
	if text[0] == 'x' {
		raw, _ := hex.DecodeString(text[2 : len(text)-1]) // the server has written the digits
		return string(raw)
	}
	return unescaper.Replace(text[1 : len(text)-1])
}

func parseMembers(columnType string) (members []string) {
	for _, text := range memberText.FindAllString(columnType, -1) {
		members = append(members, asInCatalog(unquote(text)))
	}
	return members
}

const noSuchTable = 1146

// orderKey puts the columns of a key in the order of its index. SHOW INDEX lists that index first, whereas
// information_schema does not say which of several unique ones stands for the primary key.
func orderKey(ctx context.Context, q Querier, table cdc.Name, key []string) ([]string, error) {
	if len(key) < 2 {
		return key, nil
	}
	rows, err := q.Strings(ctx, "SHOW INDEX FROM "+quote(table.Schema)+"."+quote(table.Table))
	if gone := (&mysql.MySQLError{Number: noSuchTable}); errors.Is(err, gone) {
		return nil, connect.Retriable(err)
	} else if err != nil {
		return nil, err
	}
	const columnName = 4
	place := func(name string) int {
		return slices.IndexFunc(rows, func(row []string) bool { return row[columnName] == name })
	}
	slices.SortStableFunc(key, func(a, b string) int { return place(a) - place(b) })
	return key, nil
}

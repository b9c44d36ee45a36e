package sqlsink

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const topicVariable = "${topic}"

// nameVariable matches the variables of table.name.format.
var nameVariable = regexp.MustCompile(`\$\{(topic|source\.db|source\.schema|source\.table)\}`)

// A tableName has an empty schema if the table is in the connection's default one.
type tableName struct{ schema, name string }

// A destination has what a record contributes to its table's name.
type destination struct {
	topic  string
	source sourceTable
}

// fill replaces the variables in a name that is already split, so that a dot in them selects no schema.
func (d destination) fill(format tableName) tableName {
	variables := strings.NewReplacer(topicVariable, d.topic,
		"${source.db}", d.source.Database, "${source.schema}", d.source.Schema, "${source.table}", d.source.Table)
	return tableName{schema: variables.Replace(format.schema), name: variables.Replace(format.name)}
}

func (c *config) parseTableName(text string) (tableName, error) {
	// The dots in variables do not split the name.
	masked := nameVariable.ReplaceAllStringFunc(text, func(variable string) string { return strings.Repeat("v", len(variable)) })
	var parts []string
	rest := text
	for part := range strings.SplitSeq(masked, ".") {
		parts = append(parts, rest[:len(part)])
		rest = strings.TrimPrefix(rest[len(part):], ".")
	}
	if len(parts) == 3 && parts[0] == c.Database {
		parts = parts[1:]
	}
	if len(parts) > 2 || slices.Contains(parts, "") || strings.Contains(masked, "${") {
		return tableName{}, fmt.Errorf("%q is not TABLE or SCHEMA.TABLE, with no variable other than %s, ${source.db}, ${source.schema} and ${source.table}", text, topicVariable)
	}
	n := tableName{name: parts[len(parts)-1]}
	if len(parts) == 2 {
		n.schema = parts[0]
	}
	_, err := c.expand(n, destination{topic: "t", source: sourceTable{Database: "d", Schema: "s", Table: "t"}})
	return n, err
}

func (c *config) expand(format tableName, to destination) (n tableName, err error) {
	n = to.fill(format)
	if n.name, err = c.identifier(n.name); err == nil && format.schema != "" {
		n.schema, err = c.identifier(n.schema)
	}
	return n, err
}

// tableFor returns the name of a topic's table, for a format without the variables of a source.
func (c *config) tableFor(topic string) (tableName, error) {
	return c.tableAt(destination{topic: topic})
}

// tableAt returns the name of a destination's table.
func (c *config) tableAt(to destination) (tableName, error) {
	topic := to.topic
	if c.debezium {
		to.topic = strings.ReplaceAll(topic, ".", "_")
	}
	n, err := c.expand(c.tableFormat, to)
	switch {
	case c.sourceNames && to.source.Table == "":
		err = errors.New("the name needs the field \"source\" of a change event")
	case err == nil && strings.EqualFold(n.name, c.offsetsTable.name):
		err = errors.New("it is the name of the offsets table")
	}
	if err != nil {
		return n, rejectf("topic %.300q has no valid table name: %w; change %s, or rename it with a RegexRouter", topic, err, tableSetting)
	}
	return n, nil
}

// identifier returns the name of a schema, table or column that is named after some text.
func (c *config) identifier(text string) (string, error) {
	if c.foldNames {
		text = lowerASCII(text)
	}
	return text, c.dialect.checkName(text)
}

func lowerASCII(s string) string {
	b := []byte(s)
	for i, c := range b {
		if 'A' <= c && c <= 'Z' {
			b[i] += 'a' - 'A'
		}
	}
	return string(b)
}

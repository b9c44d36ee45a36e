package sqlsource

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc/findings"
	"github.com/moldau/moldau/connect/internal/cdc/setup"
	"github.com/moldau/moldau/connect/internal/jdbc"
	"github.com/moldau/moldau/connect/sqlsource/internal/db"
)

// A pattern is an element of a list of tables or columns. Letter case counts, unlike in change capture.
type pattern struct {
	setting, text string
	exact, folded *regexp.Regexp // nil in a config that is refused
	// bare says that a table's name matches without its schema.
	bare bool
}

type patterns []pattern

func compile(setting, text string, found *findings.Findings) pattern {
	p := pattern{setting: setting, text: text}
	var err error
	if p.folded, err = setup.Compile(text); err == nil {
		p.exact, err = setup.Compile("(?-i)" + text)
	}
	if err != nil {
		found.Reject(setting, "%w", err)
	}
	return p
}

func parsePatterns(raw connect.Config, setting string, found *findings.Findings) (all patterns) {
	for _, text := range setup.Elements(raw[setting]) {
		all = append(all, compile(setting, text, found))
	}
	return all
}

var quotes = strings.NewReplacer(`"`, "", "`", "")

func parseNames(raw connect.Config, setting string, found *findings.Findings) (all patterns) {
	for _, name := range raw.List(setting) {
		p := compile(setting, regexp.QuoteMeta(name)+"|"+regexp.QuoteMeta(quotes.Replace(name)), found)
		p.text, p.bare = name, true
		all = append(all, p)
	}
	return all
}

func (p pattern) matches(names []string) bool { return slices.ContainsFunc(names, p.exact.MatchString) }

// A selection says which tables are read.
type selection struct {
	address            *jdbc.Address
	included, excluded patterns
	types              []string
	schemas            *regexp.Regexp // nil if no pattern is set
}

var (
	tableTypes = []string{"TABLE", "PARTITIONED TABLE", "VIEW", "MATERIALIZED VIEW", "FOREIGN TABLE"}
	// wildcards turns a LIKE pattern, after regexp.QuoteMeta, into a regular expression.
	wildcards = strings.NewReplacer(`\\_`, "_", `\\%`, "%", "_", ".", "%", ".*")
)

func parseSelection(raw connect.Config, address *jdbc.Address, found *findings.Findings) selection {
	s := selection{
		address:  address,
		included: append(parseNames(raw, "table.whitelist", found), parsePatterns(raw, "table.include.list", found)...),
		excluded: append(parseNames(raw, "table.blacklist", found), parsePatterns(raw, "table.exclude.list", found)...),
	}
	for _, name := range raw.List("table.types") {
		s.types = append(s.types, strings.ToUpper(name))
		if !slices.Contains(tableTypes, strings.ToUpper(name)) {
			found.Reject("table.types", "%q is not one of %s", name, strings.Join(tableTypes, ", "))
		}
	}
	setting := "catalog.pattern"
	if address.Postgres {
		setting = "schema.pattern"
	}
	if like := raw[setting]; like != "" {
		s.schemas = compile(setting, wildcards.Replace(regexp.QuoteMeta(like)), found).exact
	}
	return s
}

// fullNames returns a table's qualified names. Later versions of PostgreSQL's JDBC driver put the database first.
func (s *selection) fullNames(t db.Table) []string {
	if s.address.Postgres {
		return []string{s.address.Database + "." + t.String(), t.String()}
	}
	return []string{t.String()}
}

// near reports whether a table can be chosen without naming its schema.
func (s *selection) near(t db.Table) bool {
	return s.address.Postgres || s.schemas != nil || t.Schema == s.address.Database
}

func (s *selection) names(p pattern, t db.Table) bool {
	return p.matches(s.fullNames(t)) || p.bare && s.near(t) && p.exact.MatchString(t.Name)
}

func (s *selection) selects(t db.Table) bool {
	names := func(p pattern) bool { return s.names(p, t) }
	included := len(s.included) == 0 && s.near(t) || slices.ContainsFunc(s.included, names)
	return included && slices.Contains(s.types, t.Type) && !slices.ContainsFunc(s.excluded, names)
}

// list returns what the connector reads. The zero Table stands for its query.
func (c *config) list(ctx context.Context, session db.Session, found *findings.Findings) ([]db.Table, error) {
	if c.query != "" {
		return []db.Table{{}}, nil
	}
	all, err := session.Tables(ctx)
	if err != nil {
		return nil, err
	}
	return c.choose(all, found), nil
}

func (s *selection) choose(all []db.Table, found *findings.Findings) (chosen []db.Table) {
	all = slices.DeleteFunc(all, func(t db.Table) bool { return s.schemas != nil && !s.schemas.MatchString(t.Schema) })
	byTopic, byOffset := map[string]db.Table{}, map[string]db.Table{}
	for _, t := range all {
		if !s.selects(t) {
			continue
		}
		if other := cmp.Or(byTopic[t.Name], byOffset[t.String()]); other != (db.Table{}) {
			found.Reject("table.whitelist", "tables %s and %s would share a topic or an offset; name one of them as SCHEMA.TABLE, "+
				"and read the other with a second connector and topic.prefix", other, t)
		}
		byTopic[t.Name], byOffset[t.String()] = t, t
		chosen = append(chosen, t)
	}
	for _, p := range s.included {
		s.explain(p, all, s.types, found)
	}
	for _, p := range s.excluded {
		s.explain(p, all, tableTypes, found)
	}
	if len(chosen)+len(found.Warnings) == 0 {
		found.Warn("table.whitelist", "the config selects no table that the user can see; the connector waits for one")
	}
	return chosen
}

// explain warns of a pattern that matches no table of the given types.
func (s *selection) explain(p pattern, all []db.Table, types []string, found *findings.Findings) {
	hint := "it applies once there is one"
	for _, t := range all {
		switch named := s.names(p, t); {
		case named && slices.Contains(types, t.Type):
			return
		case named:
			hint = "for " + t.String() + ", add " + t.Type + " to table.types"
		case p.folded.MatchString(t.String()) || p.folded.MatchString(t.Name):
			hint = "write " + t.String() + " if that is meant"
		}
	}
	found.Warn(p.setting, "%q matches no table that the user can see; %s", p.text, hint)
}

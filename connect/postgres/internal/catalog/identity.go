package catalog

import (
	"context"
	"fmt"
	"regexp"
	"slices"
)

// An IdentityRule is an entry of replica.identity.autoset.values.
type IdentityRule struct {
	Text  string // of Table
	Table *regexp.Regexp
	// Identity is as in [Definition]. For i, Index names the index.
	Identity, Index string
}

// An IdentityChange sets the replica identity of a table.
type IdentityChange struct {
	Table     *Definition
	Statement string
}

var identityClauses = map[string]string{"d": "DEFAULT", "f": "FULL", "n": "NOTHING", "i": "USING INDEX "}

// ApplyIdentities changes the definitions of the captured tables as the rules say, and returns what
// would do that in the database. A partition follows its table, since PostgreSQL does not pass it on.
func (c *Capture) ApplyIdentities(forest *Forest) (changes []IdentityChange, _ error) {
	for _, d := range forest.All {
		rule := c.identityRule(append([]*Definition{d}, forest.Ancestors(d)...))
		if rule == nil || d.Identity == rule.Identity && (rule.Index == "" || d.IdentityKey().Name == rule.Index) {
			continue
		}
		statement := "ALTER TABLE " + d.SQL() + " REPLICA IDENTITY " + identityClauses[rule.Identity]
		if rule.Index != "" {
			if !slices.ContainsFunc(d.Keys, func(k Key) bool { return k.Name == rule.Index }) {
				return nil, problem("replica.identity.autoset.values", "table %s has no unique index %q; name one, or FULL", d, rule.Index)
			}
			statement += Quote(rule.Index)
		}
		d.Identity = rule.Identity
		for i := range d.Keys {
			d.Keys[i].Identity = d.Keys[i].Name == rule.Index
		}
		changes = append(changes, IdentityChange{Table: d, Statement: statement})
	}
	return changes, nil
}

// identityRule returns the first rule for the first of the tables that is captured and has one.
func (c *Capture) identityRule(tables []*Definition) *IdentityRule {
	for _, d := range tables {
		for i, rule := range c.Identities {
			if tables[0].Logged && c.Includes(d.Schema, d.Name) && rule.Table.MatchString(d.String()) {
				return &c.Identities[i]
			}
		}
	}
	return nil
}

// SetIdentities gives the tables the replica identities that the config asks for.
func (db DB) SetIdentities(ctx context.Context, c *Capture) error {
	if c.Identities == nil {
		return nil
	}
	all, err := db.Definitions(ctx)
	if err != nil {
		return err
	}
	changes, err := c.ApplyIdentities(NewForest(all))
	if err != nil {
		return err
	}
	for _, change := range changes {
		if _, err := db.Exec(ctx, change.Statement); err != nil {
			return fmt.Errorf("running %s for replica.identity.autoset.values: %w", change.Statement, err)
		}
	}
	return nil
}

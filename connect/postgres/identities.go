package postgres

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/moldau/moldau/connect/internal/cdc/setup"
	"github.com/moldau/moldau/connect/postgres/internal/catalog"
)

var identityEntry = regexp.MustCompile(`(?i)^(.+?)\s*:\s*(?:(DEFAULT|FULL|NOTHING)|(INDEX)\s+(.+))$`)

// parseIdentities reads the setting replica.identity.autoset.values.
func parseIdentities(value string) (rules []catalog.IdentityRule, _ error) {
	for _, entry := range setup.Elements(value) {
		match := identityEntry.FindStringSubmatch(entry)
		if match == nil {
			return nil, fmt.Errorf("%q is not of the form SCHEMA.TABLE:IDENTITY, with DEFAULT, FULL, NOTHING or INDEX NAME", entry)
		}
		pattern, err := setup.Compile(match[1])
		if err != nil {
			return nil, err
		}
		initial := strings.ToLower(match[2] + match[3])[:1]
		rules = append(rules, catalog.IdentityRule{Text: match[1], Table: pattern, Identity: initial, Index: match[4]})
	}
	return rules, nil
}

package plugins

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// Unmask returns raw with c's secrets in place of the masked values that are unchanged, so that a
// tool can read a config, edit it and write it back. If raw may send secrets elsewhere than c does,
// the masks stay and Load rejects them: whoever redirects a connector must know its secrets.
func (c *Connector) Unmask(raw map[string]string) map[string]string {
	unmasked := maps.Clone(raw)
	for name, stored := range c.raw {
		if value, ok := raw[name]; ok && value == c.Mask(name, stored) {
			unmasked[name] = stored
		}
	}
	for _, config := range []map[string]string{c.raw, unmasked} {
		for name := range config {
			before, had := c.raw[name]
			if after, has := unmasked[name]; (before != after || had != has) && c.mayRedirect(name, before, after) {
				return raw
			}
		}
	}
	return unmasked
}

var (
	// routeWord matches the words of settings that say where a connector connects to, and how it
	// checks and protects that connection.
	routeWord = regexp.MustCompile(`(?i)host|server|addr|endpoint|proxy|socket|broker|domain|region|dialect|ssl|tls|sasl|auth|secur|cert|trust|verif|` +
		`(^|[._-])(ports?|ur[il]s?|dsn|nodes?|class|listener|http\.path)($|[._-])|(?-i:Port|Ur[il]|UR[IL])|^headers$|header\.separator|connection\.string`)
	addressValue = regexp.MustCompile(`://|[A-Za-z0-9\]]:[0-9]{2,5}($|[,/])`)
)

// mayRedirect reports whether a change to a setting may change who gets the connector's secrets.
// Plugins do not declare that, so it goes by the name and by the values. What a plugin passes on to a
// driver without defining it can be anything.
func (c *Connector) mayRedirect(name string, values ...string) bool {
	if strings.HasSuffix(name, "password") {
		return false
	}
	d := c.definition(name)
	return routeWord.MatchString(name) || slices.ContainsFunc(values, addressValue.MatchString) ||
		d != nil && d.Name != name && d.Group == "Connector"
}

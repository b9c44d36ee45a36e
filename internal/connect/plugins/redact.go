package plugins

import "strings"

// Redact masks the config's secrets in a message. Whatever a provider has supplied is secret.
func (c *Connector) Redact(message string) string { return c.secrets.Redact(message) }

// RedactError is Redact for an error, which may be nil. The result wraps it.
func (c *Connector) RedactError(err error) error {
	if err == nil {
		return nil
	}
	return redactedError{cause: err, text: c.Redact(err.Error())}
}

type redactedError struct {
	cause error
	text  string
}

func (e redactedError) Error() string { return e.text }
func (e redactedError) Unwrap() error { return e.cause }

// RedactName masks the values of providers in a name that the connector has made from its config, such
// as that of a topic or a file. No name is made from a password, so masking one that happens to occur
// in a name would only give it away.
func (c *Connector) RedactName(name string) string { return c.provided.Redact(name) }

// ShownSetting returns the name of a setting as responses show it. The names of transforms, predicates
// and groups of topics are part of their settings' names, and may come from a provider.
func (c *Connector) ShownSetting(name string) string {
	if _, given := c.raw[name]; given {
		return name
	}
	for _, prefix := range []string{"transforms.", "predicates.", "topic.creation."} {
		if rest, ok := strings.CutPrefix(name, prefix); ok {
			return prefix + c.RedactName(rest)
		}
	}
	return name
}

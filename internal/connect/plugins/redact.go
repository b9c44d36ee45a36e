package plugins

import (
	"cmp"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

const (
	// secretBytesMin is the length below which a secret is not searched for in messages, where it would
	// match by chance.
	secretBytesMin = 4
	// secretStartBytes is the length from which the start of a secret is masked, as a message that cuts
	// a long value shows it.
	secretStartBytes = 32
	// secretPartsMax bounds the parts of one secret that are searched for.
	secretPartsMax = 1000
)

// secretForms are the texts by which secrets can appear in a message, the longest first.
type secretForms []string

// formsOf returns each secret whole and as the elements of a list, and those also quoted and as in a URL.
func formsOf(secrets []string) (forms secretForms) {
	for _, secret := range secrets {
		parts := strings.Split(secret, ",")
		for _, text := range append(parts[:min(len(parts), secretPartsMax)], secret) {
			text = strings.TrimSpace(text)
			quoted := strconv.Quote(text)
			unescaped, _ := url.PathUnescape(text) // "" if it is not escaped
			if len(text) >= secretBytesMin {
				forms = append(forms, text, quoted[1:len(quoted)-1], url.QueryEscape(text), url.PathEscape(text), unescaped)
			}
		}
	}
	forms = slices.DeleteFunc(forms, func(form string) bool { return len(form) < secretBytesMin })
	slices.SortFunc(forms, func(a, b string) int { return cmp.Or(cmp.Compare(len(b), len(a)), strings.Compare(a, b)) })
	return slices.Compact(forms)
}

func (forms secretForms) redact(message string) string {
	for _, form := range forms {
		message = strings.ReplaceAll(message, form, mask)
	}
	for _, form := range forms {
		if len(form) > secretStartBytes {
			message = maskStarts(message, form)
		}
	}
	return message
}

// maskStarts masks each occurrence of at least secretStartBytes of the start of secret.
func maskStarts(message, secret string) string {
	var out strings.Builder
	for {
		i := strings.Index(message, secret[:secretStartBytes])
		if i < 0 {
			return out.String() + message
		}
		n := secretStartBytes
		for n < len(secret) && i+n < len(message) && message[i+n] == secret[n] {
			n++
		}
		out.WriteString(message[:i] + mask)
		message = message[i+n:]
	}
}

// Redact masks the config's secrets in a message. Whatever a provider has supplied is secret.
func (c *Connector) Redact(message string) string { return c.secrets.redact(message) }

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
func (c *Connector) RedactName(name string) string { return c.provided.redact(name) }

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

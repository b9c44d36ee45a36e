package redact

import (
	"cmp"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// Mask stands for what is withheld.
const Mask = "********"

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

// Secrets are the texts by which secrets can appear in a message, the longest first.
type Secrets []string

// NewSecrets returns each secret whole and as the elements of a list, and those also quoted and as in a URL.
func NewSecrets(secrets []string) (forms Secrets) {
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

// Redact masks the secrets in a message.
func (forms Secrets) Redact(message string) string {
	for _, form := range forms {
		message = strings.ReplaceAll(message, form, Mask)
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
		out.WriteString(message[:i] + Mask)
		message = message[i+n:]
	}
}

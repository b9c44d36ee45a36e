package redact

import (
	"strings"
	"testing"
)

func TestSecretsAreMaskedInTheFormsThatMessagesHave(t *testing.T) {
	long := strings.Repeat("0123456789", 40)
	forms := NewSecrets([]string{"first, second", "p@ss w/rd", "a%40b.c", long})
	for message, want := range map[string]string{
		`"second" is not listed`:        `"********" is not listed`,
		"GET /?p=p%40ss+w%2Frd: denied": "GET /?p=********: denied",
		"user a@b.c":                    "user ********",
		long[:300] + " is too long":     "******** is too long",
		"offset 0123456789":             "offset 0123456789",
	} {
		if got := forms.Redact(message); got != want {
			t.Errorf("%.50s is shown as %.50s, want %s", message, got, want)
		}
	}
}

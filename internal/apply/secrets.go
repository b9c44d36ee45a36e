package apply

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/client/admin"
)

var referencePattern = regexp.MustCompile(`\$\{(env|file|directory):[^}]*\}`)

// IsReference reports whether text has a variable that Secrets resolves.
func IsReference(text string) bool { return referencePattern.MatchString(text) }

var (
	plainName = regexp.MustCompile(`^[a-z0-9]+(-[a-z0-9]+)*$`)
	plainKey  = regexp.MustCompile(`^[a-z0-9]+(\.[a-z0-9]+)*$`)
	notInEnv  = regexp.MustCompile(`[^A-Z0-9_]+`)
)

// SecretReference returns what an export has in place of a secret, such as
// ${env:USER_ALICE_PASSWORD}. A hyphen in the name becomes two underscores. With any other odd
// character the variable ends in a hash, so that a_b and a.b do not share a password.
func SecretReference(noun, name, key string) string {
	variable := notInEnv.ReplaceAllString(strings.ToUpper(noun+"_"+strings.ReplaceAll(name, "-", "__")+"_"+key), "_")
	if !plainName.MatchString(name) || !plainKey.MatchString(key) {
		hash := sha256.Sum256([]byte(name + "\x00" + key))
		variable += fmt.Sprintf("_%X", hash[:3])
	}
	return "${env:" + variable + "}"
}

// Secrets resolves ${env:NAME}, ${file:PATH:KEY} and ${directory:PATH:FILE}, and remembers the
// values in order to keep them out of errors. The zero value is ready for use.
type Secrets struct {
	providers *settings.Providers
	values    map[string]string // by variable
}

// Resolve replaces the variables of those providers in text, and leaves any other ${...} alone.
func (s *Secrets) Resolve(text string) (resolved string, err error) {
	resolved = referencePattern.ReplaceAllStringFunc(text, func(variable string) string {
		if err == nil && s.values[variable] == "" {
			err = s.load(variable)
		}
		return s.values[variable]
	})
	return resolved, err
}

func (s *Secrets) load(variable string) (err error) {
	if s.providers == nil {
		s.values = make(map[string]string)
		s.providers, err = settings.NewProviders(map[string]string{settings.ProvidersSetting: "env,file,directory"})
		if err != nil {
			return err
		}
	}
	value, _, err := s.providers.Resolve(variable)
	if err != nil {
		return err
	}
	if strings.HasPrefix(variable, "${directory:") {
		value = strings.TrimRight(value, "\r\n") // as echo and editors end a file
	}
	if value == "" { // what CI systems supply for a secret that they do not have
		return fmt.Errorf("%s is empty; give it a value", variable)
	}
	s.values[variable] = value
	return nil
}

// redact removes the resolved values from an error, in which a server may have quoted them.
func (s *Secrets) redact(err error) error {
	if err == nil || s == nil {
		return err
	}
	return admin.Explain(err, s.Redact(err.Error()))
}

// Redact removes the resolved values from a server's message.
func (s *Secrets) Redact(message string) string {
	var forms []string
	for _, value := range s.values {
		quoted := strconv.Quote(value)
		forms = append(forms, value, quoted[1:len(quoted)-1])
	}
	slices.SortFunc(forms, func(a, b string) int { return len(b) - len(a) })
	var pairs []string
	for _, form := range forms {
		pairs = append(pairs, form, Hidden)
	}
	return strings.NewReplacer(pairs...).Replace(message)
}

// NotValidated is the warning of a change whose secrets a preview has left unresolved.
const NotValidated = "not validated, because --keep-secrets leaves its secrets unread"

package plugins

import (
	"context"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/base/redact"
)

// mask stands for a secret in responses and logs.
const mask = redact.Mask

// HasMask reports whether a value is one that a response has masked.
func HasMask(value string) bool { return strings.Contains(value, mask) }

var (
	// secretName matches the names of secrets among entries that no setting defines.
	secretName = regexp.MustCompile(`(?i)password|passwd|secret|token|credential|passphrase|key\.pem|(jaas|oauthbearer)\.config|user\.info|authorization|` +
		`(api|private|access|keystore|account|shared|sas|license|encryption|signing|customer)[._-]?key|keyfile|(^|[._-])(pwd|pass|cookie)$|` +
		`(^|(https?|request|sensitive|extra|custom)[._-])headers$`)
	// embeddedSecret matches a secret inside a value, as the one group that matches.
	embeddedSecret = regexp.MustCompile(`(?i)` + strings.Join([]string{
		`://[^:/@\s]*:([^/\s]+)@`,
		`https?://([^:/@\s]+)@`, // a token in the place of the user
		`jdbc:oracle:\w+:[^/@\s]+/(\S+)@`,
		`(?:password|secret|token|private_key|api[_-]?key)"?\s*[=:]\s*"((?:[^"\\]|\\.)*)"`, // JAAS and JSON
		`password\s*=\s*'((?:[^'\\]|\\.)*)'`,
		`password=(\{[^}]*\}+|[^&;\s]+)`,
		`[?&;](?:[\w.-]*(?:token|secret|key|signature|credentials?|passwd|passphrase|pwd)|sig|code|auth|authorization|jwt|pass)=([^&;#\s]+)`,
		`authorization"?\s*[=:]\s*"?\w+ ([^\s,|"]+)`,
		`(?:hooks\.slack\.com/services/|discord(?:app)?\.com/api/webhooks/|api\.telegram\.org/bot|webhook\.office\.com/)([^?\s]+)`,
	}, "|"))
	// onlyVariable matches a value that says where a secret is, and so is none itself, and the
	// placeholders for a record's key and topic.
	onlyVariable = regexp.MustCompile(`^\s*\$\{([^:}]+:[^}]*|key|topic)\}\s*$`)
)

func (c *Connector) isSecret(name string) bool {
	if d := c.definition(name); d != nil && (d.Name == name || d.Type == connect.SettingPassword) {
		return d.Type == connect.SettingPassword
	}
	return secretName.MatchString(name)
}

// secretsIn returns the start and end of each secret in the value of a setting.
func (c *Connector) secretsIn(name, value string) [][2]int {
	return secretSpans(value, c.isSecret(name))
}

func secretSpans(value string, whole bool) (spans [][2]int) {
	if whole {
		spans = [][2]int{{0, len(value)}}
	} else {
		for _, m := range embeddedSecret.FindAllStringSubmatchIndex(value, -1) {
			group := slices.DeleteFunc(m[2:], func(at int) bool { return at < 0 })
			spans = append(spans, [2]int(group))
		}
	}
	return slices.DeleteFunc(spans, func(s [2]int) bool { return s[0] == s[1] || onlyVariable.MatchString(value[s[0]:s[1]]) })
}

// Mask returns the value of a setting as responses show it.
func (c *Connector) Mask(name, value string) string {
	return maskSpans(value, c.secretsIn(name, value))
}

// MaskUnknown is Connector.Mask without a plugin's definitions, so it goes by the name and the value.
func MaskUnknown(name, value string) string { return new(Connector).Mask(name, value) }

// MaskPassword is Connector.Mask for a setting that is known to be a secret.
func MaskPassword(value string) string { return maskSpans(value, secretSpans(value, true)) }

// AroundMasks returns the parts of a masked value before, between and after its secrets.
func AroundMasks(value string) []string { return strings.Split(value, mask) }

func maskSpans(value string, spans [][2]int) string {
	for _, s := range slices.Backward(spans) {
		value = value[:s[0]] + mask + value[s[1]:]
	}
	return value
}

// Masked returns the config as it was given, with its secrets masked.
func (c *Connector) Masked() map[string]string {
	masked := make(map[string]string, len(c.raw))
	for name, value := range c.raw {
		masked[name] = c.Mask(name, value)
	}
	return masked
}

// findSecrets takes what providers have supplied for each setting.
func (c *Connector) findSecrets(supplied map[string][]string) {
	var all, provided []string
	for name, value := range c.Config {
		var own []string
		for _, s := range c.secretsIn(name, value) {
			own = append(own, value[s[0]:s[1]])
		}
		all = append(append(all, own...), supplied[name]...)
		for _, text := range supplied[name] {
			if !c.isSecret(name) && !slices.Contains(own, text) {
				provided = append(provided, text)
			}
		}
	}
	c.secrets, c.provided = redact.NewSecrets(all), redact.NewSecrets(provided)
}

// RedactLog returns a logger that masks the config's secrets.
func (c *Connector) RedactLog(logger *slog.Logger) *slog.Logger {
	return slog.New(redactor{logger.Handler(), c})
}

type redactor struct {
	slog.Handler
	c *Connector
}

func (h redactor) Handle(ctx context.Context, r slog.Record) error {
	redacted := slog.NewRecord(r.Time, r.Level, h.c.Redact(r.Message), r.PC)
	for a := range r.Attrs {
		redacted.AddAttrs(h.attr(a))
	}
	return h.Handler.Handle(ctx, redacted)
}

func (h redactor) WithAttrs(attrs []slog.Attr) slog.Handler {
	return redactor{h.Handler.WithAttrs(h.attrs(attrs)), h.c}
}

func (h redactor) WithGroup(name string) slog.Handler {
	return redactor{h.Handler.WithGroup(name), h.c}
}

func (h redactor) attrs(attrs []slog.Attr) []slog.Attr {
	redacted := make([]slog.Attr, len(attrs))
	for i, a := range attrs {
		redacted[i] = h.attr(a)
	}
	return redacted
}

// attr turns values of any type into text, because a JSON handler would show what is behind pointers.
func (h redactor) attr(a slog.Attr) slog.Attr {
	switch v := a.Value.Resolve(); v.Kind() {
	case slog.KindGroup:
		return slog.GroupAttrs(a.Key, h.attrs(v.Group())...)
	case slog.KindString, slog.KindAny:
		return slog.String(a.Key, h.c.Redact(fmt.Sprintf("%+v", v.Any())))
	}
	return a
}

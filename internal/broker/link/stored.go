package link

import (
	"context"
	"crypto/sha256"
	"encoding/json"

	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/broker/link/schemas"
	"github.com/moldau/moldau/internal/kafka/linkapi"
	"github.com/moldau/moldau/internal/security/clientsec"
)

// storedOf tells which credentials a link has, without their values.
func storedOf(p *pair.Pair) *linkapi.Stored {
	shown := linkapi.Credentials{
		Source:         make(map[string]string),
		SourceRegistry: hideLogin(p.Credentials.SourceRegistry),
		TargetRegistry: hideLogin(p.Credentials.TargetRegistry),
	}
	for name, value := range inEffect(p.Credentials.Source) {
		if name != clientsec.Protocol && name != clientsec.Mechanism {
			value = hide(value)
		}
		shown.Source[name] = value
	}
	return &linkapi.Stored{Credentials: shown, Subjects: schemas.Kept(p.Notes())}
}

func hideLogin(l linkapi.RegistryLogin) linkapi.RegistryLogin {
	return linkapi.RegistryLogin{User: hide(l.User), Password: hide(l.Password), Token: hide(l.Token), CA: hide(l.CA)}
}

func hide(value string) string {
	if value == "" {
		return ""
	}
	return linkapi.Hidden
}

// inEffect gives all settings that ask for no security one form.
func inEffect(source map[string]string) map[string]string {
	if len(source) == 0 || source[clientsec.Protocol] == "PLAINTEXT" {
		return nil
	}
	return source
}

// compareCredentials compares whole parts, so that no single value can be guessed apart from the others.
func (c *call) compareCredentials(context.Context) error {
	r, err := c.runner(c.cmd.Name)
	if err != nil {
		return err
	}
	compare := func(part string, given, stored any) {
		if digestOf(given) != digestOf(stored) {
			c.outcome.Different = append(c.outcome.Different, part)
		}
	}
	given := c.credentials(linkapi.Credentials{})
	compare("source", inEffect(given.Source), inEffect(r.Credentials.Source))
	compare("source_registry", given.SourceRegistry, r.Credentials.SourceRegistry)
	compare("target_registry", given.TargetRegistry, r.Credentials.TargetRegistry)
	return nil
}

// digestOf keeps the time of a comparison from telling how much of a secret was right.
func digestOf(part any) [sha256.Size]byte {
	text, _ := json.Marshal(part) // it has only strings
	return sha256.Sum256(text)
}

package config

import (
	"net/url"
	"strings"

	"github.com/moldau/moldau/internal/schema"
)

const (
	registryURL    = "schema.registry.url"
	registryLogin  = "schema.registry.basic.auth.user.info"
	registryCAFile = "schema.registry.ssl.ca.location"

	keyValidation   = "schema.key.validation"
	valueValidation = "schema.value.validation"
)

var registrySettings = []Setting{
	{Name: registryURL, Type: List, NoValue: true, Ours: true,
		Doc: "The URLs of a schema registry's instances, for the contracts of topics and for the console."},
	{Name: registryLogin, Type: Password, NoValue: true, Ours: true,
		Doc: "USER:PASSWORD, with which the broker logs in to the schema registry to check contracts."},
	{Name: registryCAFile, Type: String, NoValue: true, Ours: true,
		Doc: "A PEM file with the CAs that the broker trusts for the schema registry's certificate, instead of the system's."},
}

var demands = map[string]schema.Demand{"none": schema.Anything, "id": schema.RegisteredID, "payload": schema.ValidPayload}

// SchemaRegistry says how a node reaches the schema registry.
type SchemaRegistry struct {
	URLs           []string // none if there is no registry
	User, Password string
	CAFile         string
}

func (b *Broker) resolveSchemaRegistry() error {
	v := &b.values
	b.SchemaRegistry = SchemaRegistry{CAFile: v.str(registryCAFile)}
	if login := v.str(registryLogin); login != "" {
		user, password, _ := strings.Cut(login, ":")
		if user == "" || password == "" {
			return b.problem(registryLogin, "it must be USER:PASSWORD")
		}
		b.SchemaRegistry.User, b.SchemaRegistry.Password = user, password
	}
	for _, text := range v.list(registryURL) {
		u, err := url.Parse(text)
		switch {
		case strings.Contains(text, "@"):
			return b.problem(registryURL, "a URL must not contain a login; set %s", registryLogin)
		case err != nil || u.Host == "" || u.RawQuery != "" || u.Fragment != "" || u.Scheme != "http" && u.Scheme != "https":
			return b.problem(registryURL, "%q is not a URL such as http://registry:8081", text)
		}
		b.SchemaRegistry.URLs = append(b.SchemaRegistry.URLs, strings.TrimRight(text, "/"))
	}
	return nil
}

func (r topicValues) contract() schema.Contract {
	key, _ := r.get(keyValidation)
	value, _ := r.get(valueValidation)
	return schema.Contract{Key: demands[key.s], Value: demands[value.s]}
}

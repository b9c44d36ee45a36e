package strimzi

import (
	"cmp"
	"maps"
	"strings"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/apply/kafkakinds"
	"github.com/moldau/moldau/internal/apply/manifest"
	"github.com/moldau/moldau/internal/security/clientsec"
)

type userSpec struct {
	UserName       string            `yaml:"userName,omitempty"`
	Authentication authentication    `yaml:"authentication,omitempty"`
	Authorization  authorization     `yaml:"authorization,omitempty"`
	Quotas         quotas            `yaml:"quotas,omitempty"`
	Template       manifest.Position `yaml:"template,omitempty"`
}

type authentication struct {
	manifest.Position
	Type     string            `yaml:"type" enum:"scram-sha-512,tls,tls-external"`
	Password manifest.Position `yaml:"password,omitempty"`
}

type authorization struct {
	Type string `yaml:"type" enum:"simple"`
	ACLs []rule `yaml:"acls"`
}

// The choices of a rule are spelled as in kafkakinds.ACL. Decode takes Strimzi's spelling for them.
type rule struct {
	manifest.Position
	Type       string   `yaml:"type,omitempty" enum:"allow,deny"`
	Resource   resource `yaml:"resource"`
	Host       *string  `yaml:"host,omitempty"`
	Operation  string   `yaml:"operation,omitempty" enum:"all,read,write,create,delete,alter,describe,cluster-action,describe-configs,alter-configs,idempotent-write"`
	Operations []string `yaml:"operations,omitempty" enum:"all,read,write,create,delete,alter,describe,cluster-action,describe-configs,alter-configs,idempotent-write"`
}

type resource struct {
	Type        string `yaml:"type" enum:"topic,group,cluster,transactional-id"`
	Name        string `yaml:"name,omitempty"`
	PatternType string `yaml:"patternType,omitempty" enum:"literal,prefix"`
}

type quotas struct {
	manifest.Position
	ProducerByteRate       string `yaml:"producerByteRate,omitempty"`
	ConsumerByteRate       string `yaml:"consumerByteRate,omitempty"`
	RequestPercentage      string `yaml:"requestPercentage,omitempty"`
	ControllerMutationRate string `yaml:"controllerMutationRate,omitempty"`
}

func (c *converter) user(p manifest.Position) error {
	var o object[userSpec]
	if err := manifest.Decode(p, "KafkaUser", &o); err != nil {
		return err
	}
	name, err := c.name(o.Metadata)
	if err != nil {
		return err
	}
	name = cmp.Or(o.Spec.UserName, name)
	// Its type of authentication may have changed, and with it the name.
	c.resources = append(c.resources, kafkakinds.User{Position: p, Completes: []string{name, "CN=" + name}})
	name = c.login(name, o.Spec.Authentication)
	if first, twice := c.users[name]; twice {
		return p.Errorf("the KafkaUser %q is already defined at %s; delete one of the two", name, first.Place())
	}
	c.users[name] = p
	if o.Spec.Template.File != "" {
		c.warnf(o.Spec.Template, "the template has no effect, because no Kubernetes Secret is written")
	}
	if o.Spec.Quotas.File != "" {
		c.resources = append(c.resources, o.Spec.Quotas.convert(name))
	}
	for _, r := range o.Spec.Authorization.ACLs {
		if r.Operation != "" && len(r.Operations) > 0 {
			return r.Of("operation").Errorf("a rule has either operation or operations; delete one of the two")
		}
		c.resources = append(c.resources, r.convert(name))
	}
	return nil
}

// login adds the user if there is one to store, and returns the name that ACLs and quotas have for it.
func (c *converter) login(name string, a authentication) string {
	switch a.Type {
	case "":
		return name
	case "scram-sha-512":
		password := apply.SecretReference("user", name, "password")
		if a.Password.File != "" {
			c.warnf(a.Password, "Kubernetes Secrets are not read; the password of %s comes from %s", name, password)
		}
		c.resources = append(c.resources, kafkakinds.User{Position: a.Position, Name: name, Password: password, Mechanisms: []string{clientsec.Scram512}})
		return name
	case "tls":
		c.warnf(a.Position, "no certificate is issued for %s; issue one with the subject CN=%[1]s, and write type: tls-external", name)
	}
	if a.Password.File != "" {
		c.warnf(a.Password, "the password has no effect with type: %s", a.Type)
	}
	return "CN=" + name
}

func (q quotas) convert(user string) kafkakinds.Quota {
	limits := map[string]string{
		"producer_byte_rate":       q.ProducerByteRate,
		"consumer_byte_rate":       q.ConsumerByteRate,
		"request_percentage":       q.RequestPercentage,
		"controller_mutation_rate": q.ControllerMutationRate,
	}
	maps.DeleteFunc(limits, func(_, limit string) bool { return limit == "" })
	return kafkakinds.Quota{Position: q.Position, User: &user, Limits: limits}
}

func (r rule) convert(user string) kafkakinds.ACL {
	a := kafkakinds.ACL{
		Position:   r.Position,
		Principal:  "User:" + user,
		Permission: r.Type,
		Resource:   r.Resource.Type,
		Host:       r.Host,
		Operations: r.Operations,
	}
	if r.Operation != "" {
		a.Operations = []string{r.Operation}
	}
	if a.Resource != "cluster" { // there is only one, whatever a file calls it
		a.Name = r.Resource.Name
		a.Pattern = strings.Replace(r.Resource.PatternType, "prefix", "prefixed", 1)
	}
	return a
}

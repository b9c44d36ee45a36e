package nodecmd

import (
	"fmt"
	"strings"
	"text/template"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
)

// devPlaces say where the parts of a running dev are.
type devPlaces struct {
	brokers  []string
	http     []string // a URL for each node, or ""
	console  bool     // the nodes serve it
	services devURLs
	dir      string
	kept     bool   // dir outlasts dev
	bucket   string // a URL, or "" without tiered storage
}

const welcome = `Moldau is ready at {{.Addr}}
{{with .Console}}The console is at {{.}}{{if $.Demo}}; a shop is starting there{{end}}
{{end}}Data is in {{.Dir}}{{if .Kept}} and is kept on exit{{else}} and is deleted on exit (Ctrl-C){{end}}
{{with .Bucket}}The bucket is {{.}}; try moldau topic create history -c remote.storage.enable=true -c local.retention.ms=10s{{$.Flag}}
{{end}}{{with .Metrics}}Metrics are at {{.}}
{{end}}{{with .Registry}}The schema registry is at {{.}}; try moldau schema ls{{$.RegistryFlag}}
{{end}}{{with .Connect}}Connect is at {{.}}; try moldau connect plugins{{$.URLFlag}}
{{end}}{{if not .Secure}}
  moldau   echo hello | moldau put words{{.Flag}} && moldau cat words -e{{.Flag}}
  kcat     echo hello | kcat -b {{.Addr}} -t words -P && kcat -b {{.Addr}} -t words -C -e
  Python   from confluent_kafka import Producer
           p = Producer({"bootstrap.servers": "{{.Addr}}"}); p.produce("words", "hello"); p.flush()
  Go       client, err := kgo.NewClient(kgo.SeedBrokers({{.Seeds}}), kgo.ConsumeTopics("words"))
{{end}}`

// printWelcome says where the brokers are and how to talk to them.
func printWelcome(env *command.Env, flags *devFlags, at devPlaces) error {
	addr := strings.Join(at.brokers, ",")
	facts := map[string]any{
		"Addr": addr, "Seeds": quotedList(at.brokers), "Dir": at.dir, "Kept": at.kept, "Secure": flags.secure, "Demo": flags.demo,
		"Bucket": at.bucket, "Console": "", "Metrics": metricsURLs(at.http), "Registry": at.services.registry, "Connect": at.services.connect,
		"Flag":         flagUnless(remote.IsDefaultTarget(env, addr), "-b", addr), // the current context may be a cluster in production
		"RegistryFlag": flagUnless(remote.IsDefaultURL(env, remote.RegistryService, at.services.registry, at.brokers), "--registry", at.services.registry),
		"URLFlag":      flagUnless(remote.IsDefaultURL(env, remote.ConnectService, at.services.connect, at.brokers), "--url", at.services.connect),
	}
	if at.console {
		facts["Console"] = at.http[0]
	}
	if flags.secure {
		if err := flags.security.writeClientFiles(addr); err != nil {
			return fmt.Errorf("cannot write the settings for clients: %w", err)
		}
	}
	if err := template.Must(template.New("welcome").Parse(welcome)).Execute(env.Stdout, facts); err != nil || !flags.secure {
		return err
	}
	return flags.security.printClients(env.Stdout, at.brokers)
}

func flagUnless(isDefault bool, flag, value string) string {
	if isDefault {
		return ""
	}
	return " " + flag + " " + value
}

func quotedList(addrs []string) string { return `"` + strings.Join(addrs, `", "`) + `"` }

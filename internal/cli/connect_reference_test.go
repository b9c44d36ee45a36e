package cli

import (
	"cmp"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/connectcmd"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/connect/clients"
	"github.com/moldau/moldau/internal/connect/plugins"
	"github.com/moldau/moldau/internal/connect/worker"
)

//go:generate go test -run TestConnectReference -rewrite

var rewrite = flag.Bool("rewrite", false, "write docs/reference/connect.md")

const referenceHead = `<!-- Generated from the definitions of settings by make docs; do not edit. -->
# Connect reference

Every setting of the worker and of its built-in plugins, and its metrics. [Connect](../use/connect/README.md) is the manual.
A plugin is named by its class, or by the part after the last dot, also without the ending ` + "`Connector` or `Converter`" + `.

[Worker](#worker) · [Clients](#clients) · [All connectors](#all-connectors) · [Sources](#sources) · [Sinks](#sinks) ·
[Converters](#converters) · [Transforms](#transforms) · [Predicates](#predicates) · [Metrics](#metrics)
`

func TestConnectReference(t *testing.T) {
	const page = "../../docs/reference/connect.md"
	settings := connectcmd.DevWorkerSettings([]string{remote.DefaultBrokers})
	env, err := worker.NewEnvironment(worker.Options{Settings: settings, Plugins: BuiltinConnectors(), Logger: slog.Default()})
	if err != nil {
		t.Fatal(err)
	}
	want := connectReference(env.Catalog)
	if *rewrite {
		if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(page); err != nil || string(got) != want {
		t.Errorf("docs/reference/connect.md differs from the definitions (%v); run make docs", err)
	}
}

func connectReference(catalog *plugins.Catalog) string {
	var r reference
	r.WriteString(referenceHead)
	r.section("## Worker", "These go in the file of `moldau connect worker -c`.", worker.Settings)
	r.section("## Clients", "In the worker's file, these apply to all connectors. A connector changes one by adding `override.` after the first dot,\n"+
		"as in `producer.override.linger.ms`.", slices.Concat(clients.Prefixed("producer.", clients.ProducerSettings),
		clients.Prefixed("consumer.", slices.Concat(clients.ConsumerSettings, clients.GroupSettings))))
	r.section("## All connectors", "", slices.Concat(plugins.CommonSettings, plugins.ErrorSettings))
	r.section("## Sources", "Every source has these settings. Any other entry under `topic.creation.NAME.` is a config of that group's topics.",
		slices.Concat(plugins.SourceSettings, clients.Prefixed("topic.creation.NAME.", plugins.TopicCreationSettings)))
	r.plugins(catalog.All(plugins.Source))
	r.section("## Sinks", "Every sink has these settings.", plugins.SinkSettings)
	r.plugins(catalog.All(plugins.Sink))
	r.section("## Converters", "A converter's settings go under `key.converter.`, `value.converter.` or `header.converter.`.", nil)
	r.plugins(catalog.All(plugins.Converter))
	r.section("## Transforms", "A transform's settings go under `transforms.NAME.`. Every transform has these too.", plugins.StepSettings)
	r.plugins(catalog.All(plugins.Transform))
	r.section("## Predicates", "A predicate's settings go under `predicates.NAME.`.", nil)
	r.plugins(catalog.All(plugins.Predicate))
	r.section("## Metrics", "Each worker serves those of its own tasks at `/metrics`, beside the Go runtime's and any that a connector adds.", nil)
	r.WriteString("\n| Metric | Meaning |\n|---|---|\n")
	for _, m := range worker.Metrics {
		r.row(fmt.Sprintf("`%s{%s}`", m.Name, strings.Join(m.Labels, ",")), m.Help)
	}
	return r.String()
}

type reference struct{ strings.Builder }

func (r *reference) row(cells ...string) {
	for _, cell := range cells {
		fmt.Fprintf(r, "| %s ", strings.NewReplacer("|", `\|`, "\n", " ").Replace(cell))
	}
	r.WriteString("|\n")
}

func (r *reference) section(heading, intro string, settings connect.Settings) {
	fmt.Fprintf(r, "\n%s\n", heading)
	if intro != "" {
		fmt.Fprintf(r, "\n%s\n", intro)
	}
	if len(settings) > 0 {
		r.WriteString("\n| Setting | Type | Default | Meaning |\n|---|---|---|---|\n")
	}
	for _, s := range settings {
		kind, fallback := string(cmp.Or(s.Type, connect.SettingString)), ""
		if len(s.OneOf) > 0 {
			kind = code(s.OneOf...)
		}
		if s.Required {
			fallback = "required"
		} else if s.Default != "" {
			fallback = code(s.Default)
		}
		r.row(code(s.Name), kind, fallback, s.Doc)
	}
}

// plugins describes a transform's variants for keys and for values together.
func (r *reference) plugins(all []*connect.Plugin) {
	for len(all) > 0 {
		p := all[0]
		family, _, _ := strings.Cut(p.Class, "$")
		var classes, docs []string
		for ; len(all) > 0 && (all[0] == p || strings.HasPrefix(all[0].Class, family+"$")); all = all[1:] {
			classes, docs = append(append(classes, all[0].Class), all[0].Aliases...), append(docs, all[0].Doc)
		}
		intro := code(classes...) + "\n\n" + strings.Join(slices.Compact(docs), "\n")
		if p.ExactlyOnce {
			intro += "\nIt can deliver exactly once."
		}
		if p.MaxTasks > 0 {
			intro += fmt.Sprintf("\nIt runs as at most %s.", prose.Count(p.MaxTasks, "task"))
		}
		r.section("### "+className(family), intro, p.Settings)
	}
}

func code(words ...string) string { return "`" + strings.Join(words, "`, `") + "`" }

// className returns a class without its package.
func className(class string) string { return class[strings.LastIndex(class, ".")+1:] }

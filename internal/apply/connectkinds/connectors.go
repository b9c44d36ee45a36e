package connectkinds

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"strings"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/apply/manifest"
	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/connect/tables"
)

const connectorsSection = "connectors"

// Connectors is the section connectors.
var Connectors = apply.Kind[Connector]{
	Name:        connectorsSection,
	Doc:         "The connectors of a Connect cluster.",
	Prepare:     (*Connector).prepare,
	Read:        readConnectors,
	KeepsTopics: true, // those of tables too
}

// A Connector is an element of the section connectors.
type Connector struct {
	manifest.Position
	Name   string           `yaml:"name" doc:"The connector's name."`
	State  string           `yaml:"state,omitempty" enum:"running,paused,stopped" doc:"The default is running."`
	Config manifest.Configs `yaml:"config" doc:"All settings. apply resolves ${apply:env:NAME} and the like, and leaves every other ${...} to the worker."`
}

// ID implements apply.Resource.
func (c Connector) ID() string { return c.Name }

func (c *Connector) prepare() error {
	c.State = cmp.Or(c.State, running)
	switch name, named := c.Config[nameSetting]; {
	case strings.Trim(c.Name, ".") == "" || c.Name != strings.TrimSpace(c.Name):
		return c.Of("name").Errorf("%q cannot name a connector", c.Name)
	case named && name != c.Name:
		return c.Of("config", nameSetting).Errorf("the config of connector %q has the name %q; delete that line", c.Name, name)
	case strings.TrimSpace(c.Config[classSetting]) == "":
		return c.Of("config").Errorf("the config of connector %q has no %s", c.Name, classSetting)
	}
	return checkValues(c.Of("config"), c.Config)
}

// topicSettings name the topics that a connector needs.
var topicSettings = []string{"topics", "topic", "kafka.topic", "errors.deadletterqueue.topic.name", "offsets.storage.topic", "schema.history.internal.kafka.topic"}

type connectorState struct {
	*worker
	edits []*edit
}

func readConnectors(ctx context.Context, c *apply.Cluster, wanted []Connector) (apply.State[Connector], error) {
	w, err := readWorker(ctx, c)
	if err != nil {
		return nil, err
	}
	s := &connectorState{worker: w}
	for _, want := range wanted {
		e := &edit{worker: w, id: want.Name, where: want.Position, written: maps.Clone(want.Config), state: want.State, old: w.connectors[want.Name]}
		e.written[nameSetting] = want.Name
		if err := e.compare(ctx); err != nil {
			return nil, want.Errorf("%w", err)
		}
		s.edits = append(s.edits, e)
		s.keepTopics(fmt.Sprintf("connector %q", want.Name), want.Config)
	}
	for _, name := range w.names() {
		config := w.connectors[name].config
		switch table, isTable := tables.RequestOf(config); {
		case isTable && c.LeavesAlone(tablesSection, table.ShortName(), table.Name):
			s.keepTopics(fmt.Sprintf("table %q", table.ShortName()), config)
		case !isTable && c.LeavesAlone(connectorsSection, name):
			s.keepTopics(fmt.Sprintf("connector %q", name), config)
		}
	}
	return s, nil
}

func (s *connectorState) keepTopics(user string, config map[string]string) {
	for _, setting := range topicSettings {
		for _, topic := range settings.SplitList(config[setting]) {
			s.cluster.Keep(topic, user)
		}
	}
}

func (s *connectorState) Plan(p *apply.Planner, _ []Connector) {
	for _, e := range s.edits {
		switch {
		case e.problem != nil:
			p.Refuse(e.problem)
		case e.old == nil:
			changes := []apply.Change{e.creation()}
			p.Add(apply.Step{Stage: apply.SetConnectors, Changes: changes, Check: e.check(&changes[0]), Do: e.create})
		default:
			e.planUpdate(p, apply.SetConnectors)
		}
	}
	for _, name := range s.selected(&p.Reporter) {
		if !s.cluster.Declares(connectorsSection, name) {
			const warning = "its offsets stay, and so does what it has made elsewhere, such as a replication slot"
			p.Add(s.deletion(apply.DeleteConnectors, name, connectorPath(name), warning))
		}
	}
}

func (e *edit) create(ctx context.Context) error {
	body := map[string]any{"name": e.id, "config": e.config}
	if e.state != running { // Apache Kafka has the field since 3.7
		body["initial_state"] = strings.ToUpper(e.state)
	}
	return e.worker.cluster.Connect(ctx, http.MethodPost, "/connectors", body, nil)
}

// selected returns the connectors in the scope that are not tables.
func (s *connectorState) selected(r *apply.Reporter) (names []string) {
	for _, name := range s.names() {
		if _, isTable := tables.RequestOf(s.connectors[name].config); !isTable && r.InScope(name) {
			names = append(names, name)
		}
	}
	return names
}

func (s *connectorState) Export(r *apply.Reporter) (all []Connector) {
	for _, name := range s.selected(r) {
		old := s.connectors[name]
		config := withReferences("connector", name, s.masked(old))
		delete(config, nameSetting)
		all = append(all, Connector{Name: name, State: old.exportedState(), Config: config})
	}
	return all
}

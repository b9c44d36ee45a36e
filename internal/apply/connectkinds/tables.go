package connectkinds

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/apply/linkkind"
	"github.com/moldau/moldau/internal/apply/manifest"
	"github.com/moldau/moldau/internal/base/units"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/connect/plugins"
	"github.com/moldau/moldau/internal/connect/tables"
)

const tablesSection = "tables"

// Tables is the section tables.
var Tables = apply.Kind[Table]{
	Name:    tablesSection,
	Doc:     "Topics that are kept as Iceberg tables.",
	Prepare: (*Table).prepare,
	Read:    readTables,
}

// A Table is an element of the section tables.
type Table struct {
	manifest.Position
	Name        string           `yaml:"name,omitempty" doc:"NAME or NAMESPACE.NAME. The default is made from the topic's."`
	Topic       string           `yaml:"topic" doc:"The topic that the table follows."`
	State       string           `yaml:"state,omitempty" enum:"running,paused,stopped" doc:"The default is running."`
	Mode        tables.Mode      `yaml:"mode,omitempty" enum:"append,upsert" doc:"A row for each record, or for each key. The default is chosen from the topic."`
	KeyFormat   tables.Format    `yaml:"key_format,omitempty" enum:"avro,protobuf,json-schema,json,json-envelope,text,bytes" doc:"The default is chosen from the topic."`
	ValueFormat tables.Format    `yaml:"value_format,omitempty" enum:"avro,protobuf,json-schema,json,json-envelope,text,bytes" doc:"The default is chosen from the topic."`
	IDColumns   []string         `yaml:"id_columns,omitempty" doc:"Upsert by these columns instead of the record's key."`
	PartitionBy string           `yaml:"partition_by,omitempty" doc:"The partitioning, such as day(ordered_at)."`
	Interval    string           `yaml:"interval,omitempty" doc:"How often to commit, such as 30s."`
	Tasks       int              `yaml:"tasks,omitempty" min:"1" doc:"The number of tasks. The default is 1."`
	DeadLetters string           `yaml:"dead_letters,omitempty" doc:"A topic for the records that do not fit."`
	Config      manifest.Configs `yaml:"config,omitempty" doc:"Further settings of the Iceberg sink, with variables as for a connector."`

	request tables.Request // set by prepare
}

// ID implements apply.Resource.
func (t Table) ID() string { return t.Name }

func (t *Table) prepare() error {
	t.State = cmp.Or(t.State, running)
	t.request = tables.Request{
		Topic:       t.Topic,
		Name:        t.Name,
		Choices:     tables.Choices{KeyFormat: t.KeyFormat, ValueFormat: t.ValueFormat, Mode: t.Mode, IDColumns: t.IDColumns, PartitionBy: t.PartitionBy},
		Tasks:       t.Tasks,
		DeadLetters: t.DeadLetters,
		Settings:    t.Config,
	}
	if t.Interval != "" {
		interval, err := units.ParseDuration(t.Interval)
		if err != nil || interval < time.Millisecond {
			return t.Of("interval").Errorf("interval must be a duration such as 30s, not %q", t.Interval)
		}
		t.request.IntervalMs = interval.Milliseconds()
	}
	if err := t.request.Check(); err != nil {
		return t.Errorf("%w", err)
	}
	t.Name = t.request.ShortName()
	return checkValues(t.Of("config"), t.Config)
}

type tableState struct {
	*worker
	edits map[string]*edit // by table
}

func readTables(ctx context.Context, c *apply.Cluster, wanted []Table) (apply.State[Table], error) {
	w, err := readWorker(ctx, c)
	if err != nil {
		return nil, err
	}
	s := &tableState{worker: w, edits: make(map[string]*edit)}
	for _, want := range wanted {
		for _, topic := range []string{want.Topic, want.DeadLetters} {
			c.Keep(topic, fmt.Sprintf("table %q", want.Name))
		}
		e := &edit{worker: w, id: want.Name, where: want.Position, state: want.State, old: w.connectors[want.request.Connector()]}
		s.edits[want.Name] = e
		if e.written, err = s.configOf(want, e.old); err != nil {
			e.problem = want.Errorf("table %s: %w", want.Name, err)
		} else if err := e.compare(ctx); err != nil {
			return nil, want.Errorf("%w", err)
		}
	}
	return s, nil
}

// configOf returns the config that a table's connector is to have. For a new one, the worker adds the rest.
func (s *tableState) configOf(want Table, old *stored) (map[string]string, error) {
	connector := want.request.Connector()
	if s.cluster.Declares(connectorsSection, connector) {
		return nil, fmt.Errorf("its connector %s is also in the section connectors; delete one of the two", connector)
	}
	if old == nil {
		config := map[string]string{classSetting: plugins.IcebergSinkClass}
		maps.Copy(config, want.Config)
		return config, nil
	}
	before, isTable := tables.RequestOf(old.config)
	if !isTable {
		return nil, fmt.Errorf("connector %s exists with a config that no table has; keep it in the section connectors, or delete it", connector)
	}
	return want.request.ConfigAfter(before)
}

func (s *tableState) Plan(p *apply.Planner, wanted []Table) {
	for _, want := range wanted {
		switch e := s.edits[want.Name]; {
		case e.problem != nil:
			p.Refuse(e.problem)
		case e.old == nil:
			p.Add(s.creation(want, e))
		default:
			e.planUpdate(p, apply.SetTables)
		}
	}
	for _, old := range s.selected(&p.Reporter) {
		if name := old.ShortName(); s.edits[name] == nil && !s.cluster.Declares(connectorsSection, old.Connector()) {
			const warning = "it is no longer written; its rows stay until moldau table rm --purge"
			p.Add(s.deletion(apply.DeleteTables, name, "/tables/"+url.PathEscape(old.Name), warning))
		}
	}
}

func (s *tableState) creation(want Table, e *edit) apply.Step {
	request := want.request
	request.Settings = maps.Clone(e.config)
	delete(request.Settings, classSetting)
	change := e.creation()
	change.Fields = slices.DeleteFunc(append(want.fields(), change.Fields...), func(f apply.Field) bool { return f.Name == classSetting })
	step := apply.Step{
		Stage:   apply.SetTables,
		Changes: []apply.Change{change},
		Check:   func(ctx context.Context) error { return s.check(ctx, request) },
		Do:      func(ctx context.Context) error { return s.create(ctx, request, want.State) },
	}
	if e.unresolved {
		step.Check = nil
		step.Changes[0].Warning = apply.NotValidated
	}
	return step
}

func (t Table) fields() []apply.Field {
	given := map[string]string{
		"topic":        t.Topic,
		"mode":         string(t.Mode),
		"key_format":   string(t.KeyFormat),
		"value_format": string(t.ValueFormat),
		"id_columns":   strings.Join(t.IDColumns, ","),
		"partition_by": t.PartitionBy,
		"interval":     t.Interval,
		"tasks":        strconv.Itoa(cmp.Or(t.Tasks, 1)),
		"dead_letters": t.DeadLetters,
	}
	return slices.DeleteFunc(apply.DiffFields(nil, given), func(f apply.Field) bool { return *f.To == "" })
}

func (s *tableState) check(ctx context.Context, r tables.Request) error {
	topics, err := admin.FetchTopics(ctx, s.cluster.Broker, []string{r.Topic})
	switch {
	case err != nil:
		return err
	case len(topics) == 0 || topics[0].ErrorCode != kerr.UnknownTopicOrPartition.Code:
	case !s.cluster.Declares(apply.TopicsSection, r.Topic) && !linkkind.MayCreate(s.cluster, r.Topic):
		return fmt.Errorf("topic %q does not exist; add it to the section topics", r.Topic)
	case r.ValueFormat == "" || r.Mode == "":
		return fmt.Errorf("topic %q is new, so it has no records to choose by; give the table a value_format and a mode", r.Topic)
	}
	return s.cluster.Connect(ctx, http.MethodPost, "/tables/validate", r, nil)
}

// topicPause is between two tries while the worker's broker has not learnt of a new topic.
const topicPause = 200 * time.Millisecond

func (s *tableState) create(ctx context.Context, r tables.Request, state string) error {
	waiting, cancel := context.WithTimeout(ctx, s.cluster.Timeout)
	defer cancel()
	err := s.cluster.Connect(ctx, http.MethodPost, "/tables", r, nil)
	for apply.HasStatus(err, http.StatusNotFound) && kclient.Sleep(waiting, topicPause) {
		err = s.cluster.Connect(ctx, http.MethodPost, "/tables", r, nil)
	}
	if err != nil || state == running {
		return err
	}
	return s.setState(ctx, r.Connector(), state)
}

// selected returns the tables in the scope, with their secrets masked.
func (s *tableState) selected(r *apply.Reporter) (all []tables.Request) {
	for _, name := range s.names() {
		if request, isTable := tables.RequestOf(s.masked(s.connectors[name])); isTable && r.InScope(request.ShortName(), request.Name) {
			all = append(all, request)
		}
	}
	return all
}

func (s *tableState) Export(r *apply.Reporter) (all []Table) {
	for _, old := range s.selected(r) {
		t := Table{
			Name:        old.ShortName(),
			Topic:       old.Topic,
			State:       s.connectors[old.Connector()].exportedState(),
			Mode:        old.Mode,
			KeyFormat:   old.KeyFormat,
			ValueFormat: old.ValueFormat,
			IDColumns:   old.IDColumns,
			PartitionBy: old.PartitionBy,
			Tasks:       old.Tasks,
			DeadLetters: old.DeadLetters,
			Config:      withReferences("table", old.ShortName(), old.Settings),
		}
		if old.IntervalMs > 0 {
			t.Interval = (time.Duration(old.IntervalMs) * time.Millisecond).String()
		}
		all = append(all, t)
	}
	return all
}

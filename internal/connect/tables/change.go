package tables

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/httpserver"
	"github.com/moldau/moldau/internal/connect/iceberg/table"
	"github.com/moldau/moldau/internal/connect/plugins"
	"github.com/moldau/moldau/internal/connect/worker"
)

// Create makes the connector of a topic's table. The sink makes the table at its first record.
func (v *View) Create(ctx context.Context, r Request) (Created, error) {
	e, err := v.freeEntry(ctx, r)
	if err != nil {
		return Created{}, err
	}
	reasons, err := v.choose(ctx, &r, e)
	if err != nil {
		return Created{}, err
	}
	if err := v.createSink(ctx, e, v.sinkConfig(r)); err != nil {
		return Created{}, err
	}
	info, err := v.describe(ctx, e)
	return Created{Info: info, Chosen: reasons}, err
}

// Validate returns the error that Create would. The topic need not exist yet, if r has the format of
// its values and the mode.
func (v *View) Validate(ctx context.Context, r Request) error {
	e, err := v.freeEntry(ctx, r)
	if err != nil {
		return err
	}
	_, err = v.choose(ctx, &r, e)
	if refused, ok := errors.AsType[*httpserver.Error](err); ok && refused.Code == http.StatusNotFound && r.ValueFormat != "" && r.Mode != "" {
		err = chooseWithoutTopic(&r, e)
	}
	if err != nil {
		return err
	}
	return checkSink(v.worker.Validate(ctx, v.sinkConfig(r)))
}

func chooseWithoutTopic(r *Request, e *entry) (err error) {
	if e.stored != nil {
		_, err = continueTable(r, e, table.Topic{Name: r.Topic})
	}
	r.KeyFormat = cmp.Or(r.KeyFormat, Bytes)
	return err
}

// freeEntry returns the entry of the table that r asks for, if the caller may create or continue it.
func (v *View) freeEntry(ctx context.Context, r Request) (*entry, error) {
	if err := r.Check(); err != nil {
		return nil, refusal(http.StatusBadRequest, "%v", err)
	}
	if err := v.require(ctx, kmsg.ACLOperationRead, "make a table of it", r.Topic); err != nil {
		return nil, err
	}
	e, err := v.entry(ctx, r.tableName())
	if err != nil {
		return nil, err
	}
	return e, v.checkFree(ctx, e, r.Topic)
}

// checkFree returns an error unless nothing writes the table, and it has no rows of another topic.
// Clients take a conflict without the words "already exists" for a rebalance.
func (v *View) checkFree(ctx context.Context, e *entry, topic string) error {
	if err := v.checkName(ctx, e); err != nil {
		return err
	}
	if topics := e.topicNames(); len(topics) > 0 && !slices.Equal(topics, []string{topic}) {
		return refusal(http.StatusConflict, "table %s already exists, for topic %s; choose another name with --name", e.name, strings.Join(topics, ", "))
	}
	if len(e.writers) > 0 {
		return refusal(http.StatusConflict, "table %s already exists; see moldau table describe %[1]s, or choose another name with --name", e.name)
	}
	_, err := v.worker.Connector(ctx, connectorOf(e.name))
	if errors.Is(err, worker.ErrNotFound) {
		return nil
	}
	return cmp.Or(err, refusal(http.StatusConflict, "connector %s already exists; choose another name with --name", connectorOf(e.name)))
}

// choose completes the choices of r: from the topic for a new table, and else from the table.
func (v *View) choose(ctx context.Context, r *Request, e *entry) ([]Reason, error) {
	source, err := v.openSource(ctx, r.Topic)
	if err != nil {
		return nil, err
	}
	defer source.close()
	if e.stored != nil {
		return continueTable(r, e, source.topic)
	}
	sample, err := source.sample(ctx, r.Choices)
	if err != nil {
		return nil, err
	}
	reasons, err := sample.choose(&r.Choices)
	if err == nil && source.registry == nil && (r.KeyFormat.needsRegistry() || r.ValueFormat.needsRegistry()) {
		err = errNoRegistry
	}
	if err != nil {
		return nil, refusal(http.StatusBadRequest, "%v", err)
	}
	return reasons, nil
}

// continueTable refuses what would change the meaning of the rows that a table has. The format of
// values may change, as when a topic moves to a registry.
func continueTable(r *Request, e *entry, topic table.Topic) ([]Reason, error) {
	const conflict = "table %s already exists, %s; choose another name with --name, or erase it with moldau table rm %[1]s --purge"
	c, before := &r.Choices, e.stored.choices
	_, hasTransforms := r.Settings["transforms"]
	switch {
	case before.Mode == "":
		return nil, refusal(http.StatusConflict, conflict, e.name, "and was not made by moldau table create")
	case !slices.Contains(e.stored.topics, topic):
		return nil, refusal(http.StatusConflict, conflict, e.name, "with the records of an earlier topic of this name")
	case c.changeRows(before.Choices):
		return nil, refusal(http.StatusConflict, conflict, e.name, "with another mode, key format, partitioning or id columns")
	case before.Transforms != "" && !hasTransforms: // they may have masked fields
		return nil, refusal(http.StatusBadRequest, "table %s was written with the transforms %s; give them again with --set, or --set transforms= for none", e.name, before.Transforms)
	}
	const why = "the table exists, and is continued"
	before.ValueFormat = cmp.Or(c.ValueFormat, before.ValueFormat)
	*c = before.Choices
	return c.explain(why, why, why), nil
}

// changeRows reports whether the choices that c makes would give the rows of a table another meaning.
func (c Choices) changeRows(before Choices) bool {
	return cmp.Or(c.Mode, before.Mode) != before.Mode || cmp.Or(c.KeyFormat, before.KeyFormat) != before.KeyFormat ||
		cmp.Or(c.PartitionBy, before.PartitionBy) != before.PartitionBy ||
		len(c.IDColumns) > 0 && !slices.Equal(c.IDColumns, before.IDColumns)
}

// sinkConfig is r.config with what depends on the worker's settings.
func (v *View) sinkConfig(r Request) map[string]string {
	r.IntervalMs = cmp.Or(r.IntervalMs, v.env.Worker.Millis(worker.TableIntervalSetting).Milliseconds())
	config := r.config()
	if v.env.Worker["consumer.auto.offset.reset"] == "latest" {
		config[offsetResetSetting] = cmp.Or(config[offsetResetSetting], "earliest")
	}
	return config
}

func checkSink(sink *plugins.Connector) error {
	if err := sink.Err(); err != nil {
		return refusal(http.StatusBadRequest, "%v", err)
	}
	if unused := sink.Unused(); len(unused) > 0 {
		return refusal(http.StatusBadRequest, "the Iceberg sink has no setting %s; check the spelling", strings.Join(unused, ", "))
	}
	return nil
}

func (v *View) createSink(ctx context.Context, e *entry, config map[string]string) error {
	sink := v.worker.Load(config)
	if err := checkSink(sink); err != nil {
		return err
	}
	if e.stored == nil { // offsets of an earlier table would leave a gap in this one
		if err := v.worker.ForgetSink(ctx, sink); err != nil {
			return err
		}
	}
	_, err := v.worker.Create(ctx, sink.Name, config, "")
	e.writers = []*plugins.Connector{sink}
	return err
}

// Remove deletes the connector of a table, and with purge erases the table. It can be repeated.
func (v *View) Remove(ctx context.Context, name string, purge bool) error {
	e, err := v.find(ctx, name)
	if err != nil {
		return err
	}
	for _, c := range e.writers {
		if c.Name != connectorOf(e.name) || c.Config[choicesSetting] == "" {
			return refusal(http.StatusBadRequest, "connector %s writes table %s, and was not made by moldau table create; change it, or delete it with moldau connect rm", c.Name, e.name)
		}
	}
	if purge {
		if err := v.require(ctx, kmsg.ACLOperationDelete, "erase its table", e.topicNames()...); err != nil {
			return err
		}
	}
	for _, c := range e.writers {
		if err := v.worker.DeleteSink(ctx, c); err != nil {
			return err
		}
	}
	if !purge {
		return nil
	}
	return v.erase(ctx, e.name)
}

func (v *View) erase(ctx context.Context, name table.Name) error {
	// A connector of that name which is still there writes something else.
	if _, err := v.worker.Connector(ctx, connectorOf(name)); errors.Is(err, worker.ErrNotFound) {
		gone := v.worker.Load(map[string]string{"name": connectorOf(name), "connector.class": plugins.IcebergSinkClass})
		if err := v.worker.ForgetSink(ctx, gone); err != nil {
			return err
		}
	}
	if err := v.storage.drop(ctx, name); err != nil && !errors.Is(err, table.ErrNoTable) {
		return refusal(http.StatusServiceUnavailable, "table %s is not erased completely: %v; repeat the command", name, err)
	}
	v.env.Logger().Info("erased a table", "table", name.String())
	return nil
}

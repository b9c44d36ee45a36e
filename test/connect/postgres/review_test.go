//go:build manual

package postgres

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect/postgres"
)

// collector keeps the messages that are logged.
type collector struct {
	slog.Handler
	messages *[]string
}

func (c collector) Enabled(context.Context, slog.Level) bool { return true }

func (c collector) Handle(_ context.Context, r slog.Record) error {
	*c.messages = append(*c.messages, r.Message)
	return nil
}

// findings returns what validation says, a line for each problem and warning.
func (d *database) findings(name string, settings ...string) (lines []string) {
	var warnings []string
	c := d.connector(d.config(settings...))
	c.Name, c.Logger = name, slog.New(collector{Handler: slog.DiscardHandler, messages: &warnings})
	if err := postgres.Source.Validate(d.t.Context(), c); err != nil {
		for line := range strings.Lines(err.Error()) {
			lines = append(lines, "rejected: "+line)
		}
	}
	for _, warning := range warnings {
		lines = append(lines, "warned: "+warning)
	}
	return lines
}

const (
	parted   = "CREATE TABLE e (id int PRIMARY KEY, secret text) PARTITION BY RANGE (id); CREATE TABLE e_1 PARTITION OF e FOR VALUES FROM (0) TO (100);"
	coded    = "CREATE TABLE t (id int PRIMARY KEY, code int NOT NULL); CREATE UNIQUE INDEX by_code ON t (code);"
	byCode   = coded + "ALTER TABLE t REPLICA IDENTITY USING INDEX by_code;"
	cyrillic = `CREATE TABLE "заказы" (id int PRIMARY KEY); CREATE TABLE "товары" (id int PRIMARY KEY);`
	deferred = "CREATE TABLE t (id int PRIMARY KEY DEFERRABLE INITIALLY DEFERRED, v text); ALTER TABLE t REPLICA IDENTITY FULL; INSERT INTO t VALUES (1, 'a'), (2, 'b');"
	folded   = `CREATE TABLE t (tenant int, mail text, folded text GENERATED ALWAYS AS (lower(mail)) STORED, PRIMARY KEY (tenant, folded));
		INSERT INTO t VALUES (1, 'A'), (1, 'B');`
	published = "CREATE PUBLICATION dbz_publication FOR TABLE "
	escaping  = "topic.naming.strategy=io.debezium.schema.SchemaUnicodeTopicNamingStrategy"
	filtered  = "publication.autocreate.mode=filtered "
)

// pairs splits settings of the form NAME=VALUE, with spaces between them.
func pairs(settings string) (all []string) {
	for setting := range strings.FieldsSeq(settings) {
		name, value, _ := strings.Cut(setting, "=")
		all = append(all, name, value)
	}
	return all
}

func TestReview(t *testing.T) {
	t.Parallel()
	d, major := newDatabase(t, shared, ""), version(t)
	for _, c := range []struct {
		setup, settings string
		since           int
		want            []string // the start of each finding, and a later part after " ... "
	}{
		{setup: fourRows + parted},
		{setup: cyrillic, want: []string{`rejected: topic.naming.strategy: ... "заказы" and "public"."товары" would share the topic p.public.______`}},
		{setup: cyrillic, settings: escaping},
		{setup: `CREATE TABLE "a.b" (id int PRIMARY KEY); CREATE TABLE a_b (id int PRIMARY KEY)`, want: []string{"rejected: topic.naming.strategy"}},
		{setup: `CREATE TABLE t (id int PRIMARY KEY, "a b" int, "a-b" int)`, settings: "field.name.adjustment.mode=avro", want: []string{"rejected: ... both be the field a_b"}},
		{setup: folded + published + "t", want: []string{`rejected: message.key.columns: ... column "folded"`, "warned: ... generated column public.t.folded"}},
		{setup: folded, since: 18},
		{setup: "CREATE TABLE t (a int, b int, PRIMARY KEY (a, b));" + published + "t (a)", since: 15, want: []string{"rejected: ... list of columns"}},
		{setup: deferred, want: []string{"rejected: message.key.columns: ... deferrable"}},
		{setup: deferred, settings: "skipped.operations=u,d,t"},
		{setup: byCode, want: []string{"rejected: message.key.columns: ... key the table by (code)"}},
		{setup: byCode, settings: "message.key.columns=public.t:code"},
		{setup: byCode, settings: "replica.identity.autoset.values=public.t:FULL"},
		{setup: fourRows, settings: "message.key.columns=public.t:v", want: []string{"warned: ... not in the replica identity", "warned: ... no unique index"}},
		{setup: fourRows, settings: "column.exclude.list=public.t.id", want: []string{"warned: ... the key has it"}},
		{setup: fourRows, settings: "column.exclude.list=t.v", want: []string{`rejected: column.exclude.list: "t.v" matches no column`}},
		{setup: fourRows, settings: "column.mask.with.3.chars=public.t.w", want: []string{"rejected: column.mask.with.3.chars"}},
		{setup: parted, settings: "column.exclude.list=public.e.secret", want: []string{"rejected: ... under the name public.e_1"}},
		{setup: fourRows, settings: "schema.exclude.list=x table.exclude.list=t message.key.columns=t:v",
			want: []string{"warned: schema.exclude.list", "warned: table.exclude.list", "warned: message.key.columns"}},
		{setup: fourRows, settings: "column.include.list=t.v", want: []string{"warned: ... matches nothing", "warned: ... the key has it", "warned: ... empty rows"}},
		{setup: fourRows + "CREATE TABLE log (v int)", settings: "table.include.list=public.t", want: []string{"rejected: publication.autocreate.mode: ... public.log"}},
		{setup: fourRows + "CREATE TABLE log (v int)", settings: filtered + "table.include.list=public.t"},
		{setup: "CREATE TABLE log (v int)", want: []string{"warned: publication.autocreate.mode: ... public.log"}},
		{setup: "CREATE TABLE t (v int, w int GENERATED ALWAYS AS (v) VIRTUAL); ALTER TABLE t REPLICA IDENTITY FULL", since: 18,
			want: []string{"warned: ... generated column public.t.w", "warned: ... rejects UPDATE"}},
		{setup: "CREATE UNLOGGED TABLE u (id int PRIMARY KEY)", want: []string{"warned: ... public.u are not captured"}},
		{setup: fourRows + published + "t WITH (publish = 'insert, update')", want: []string{"warned: ... leaves out deletes"}},
		{setup: fourRows + published + "t WITH (publish = 'insert, update')", settings: "skipped.operations=d,t"},
		{setup: fourRows + "CREATE TABLE child () INHERITS (t)", settings: filtered + "table.include.list=public.t", want: []string{"warned: ... inherits from public.t"}},
		{setup: fourRows + "CREATE TABLE t2 (id int);" + published + "t", settings: "table.include.list=public.t.*", want: []string{"warned: ... public.t2 matches"}},
		{setup: parted, settings: "table.include.list=public.e", want: []string{"rejected: ... set publish.via.partition.root=true"}},
		{setup: parted, settings: "table.include.list=public.e publish.via.partition.root=true"},
		{setup: parted, settings: "table.include.list=public.e_1 publish.via.partition.root=true", want: []string{"rejected: ... above or below"}},
		{setup: parted + published + "e WITH (publish_via_partition_root)", settings: filtered + "table.include.list=public.e"},
		{setup: parted + published + "e", settings: "publish.via.partition.root=true", want: []string{"rejected: publish.via.partition.root"}},
		{setup: parted + published + "e_1", want: []string{"warned: ... partition by partition"}},
		{setup: parted + "ALTER TABLE e REPLICA IDENTITY FULL", settings: "publish.via.partition.root=true", want: []string{"rejected: ... false nulls"}},
	} {
		if major < c.since {
			continue
		}
		d.exec("DROP SCHEMA public CASCADE; CREATE SCHEMA public; DROP PUBLICATION IF EXISTS dbz_publication;" + c.setup)
		got := d.findings("c", pairs(c.settings)...)
		if !slices.EqualFunc(got, c.want, func(line, want string) bool {
			start, later, _ := strings.Cut(want, " ... ")
			return strings.HasPrefix(line, start) && strings.Contains(line, later)
		}) {
			t.Errorf("%s with %s:\ngot  %q\nwant %q", c.setup, c.settings, got, c.want)
		}
	}
}

func TestSlotOfAnotherConnectorIsRejected(t *testing.T) {
	k := newTask(t, fourRows)
	k.catchUp()
	if got := k.findings("c"); got != nil {
		t.Errorf("for the connector itself: %q", got)
	}
	if got := k.findings("other"); len(got) != 1 || !strings.HasPrefix(got[0], `rejected: slot.name: slot `+k.name+` is being read by "moldau c"`) {
		t.Errorf("for another: %q", got)
	}
}

//go:build manual

package postgres

import (
	"errors"
	"regexp"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/postgres"
	"github.com/moldau/moldau/test/connect/servers"
)

func (d *database) validate(cfg map[string]string) error {
	return postgres.Source.Validate(d.t.Context(), d.connector(cfg))
}

func (d *database) expectProblem(setting, text string, settings ...string) {
	d.t.Helper()
	err := d.validate(d.config(settings...))
	if e, ok := errors.AsType[*connect.SettingError](err); !ok || e.Name != setting || !strings.Contains(e.Error(), text) {
		d.t.Errorf("with %q, got %v, want %s: %s", settings, err, setting, text)
	}
}

func TestValidateNamesTheSettingAndTheFix(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, shared, fourRows+"CREATE PUBLICATION empty")
	d.exec("SELECT pg_create_physical_replication_slot('physical')")
	d.expectProblem("database.password", `ALTER ROLE "postgres" PASSWORD`, "database.password", "wrong")
	d.expectProblem("database.dbname", `CREATE DATABASE "absent";`, "database.dbname", "absent")
	d.expectProblem("database.hostname", "database.sslmode", "database.sslmode", "require")
	d.expectProblem("slot.name", "not a pgoutput slot of this database", "slot.name", "physical")
	d.expectProblem("table.include.list", `"public.absent" matches no table;`, "table.include.list", "public.t,public.absent")
	d.expectProblem("table.include.list", `ALTER PUBLICATION "empty" ADD TABLE ONLY "public"."t";`, "table.include.list", "public.t", "publication.name", "empty")
	d.expectProblem("publication.name", `CREATE PUBLICATION "dbz_publication" FOR TABLE ONLY "public"."t"`, "publication.autocreate.mode", "disabled")
	if err := d.validate(d.config()); err != nil {
		t.Error(err)
	}
	if n := d.text("(SELECT count(*) FROM pg_publication) + (SELECT count(*) FROM pg_replication_slots WHERE database = current_database())"); n != "1" {
		t.Errorf("there are %s slots and publications", n)
	}
}

func TestStatementsFromValidateAreEnough(t *testing.T) {
	k := newTask(t, `CREATE ROLE plain LOGIN PASSWORD 'p'; CREATE SCHEMA s; CREATE TABLE s."T" (id int PRIMARY KEY); INSERT INTO s."T" VALUES (1);
		ALTER TABLE s."T" ENABLE ROW LEVEL SECURITY`, "database.user", "plain", "database.password", "p", "publication.autocreate.mode", "filtered")
	var ran []string
	for err := k.validate(k.cfg); err != nil; err = k.validate(k.cfg) {
		fix := regexp.MustCompile(`run ([A-Z].*;)`).FindStringSubmatch(err.Error())
		if fix == nil || len(ran) > 5 {
			t.Fatalf("after %q: %v", ran, err)
		}
		k.exec(fix[1])
		ran = append(ran, fix[1])
	}
	if len(ran) != 5 {
		t.Errorf("want replication, publication, schema, table and row security; ran %q", ran)
	}
	k.expect("r[1]")
	k.exec(`DELETE FROM s."T"`)
	k.expect("d[1]")
}

func TestValidateChecksTheServer(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("it starts another server")
	}
	server, err := servers.StartPostgres("wal_level=replica")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Close)
	d := newDatabase(t, server, "")
	d.expectProblem("database.hostname", "ALTER SYSTEM SET wal_level = logical;")

	small, err := servers.StartPostgres("max_replication_slots=1")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(small.Close)
	newDatabase(t, small, "").expectProblem("slot.name", "ALTER SYSTEM SET max_replication_slots = 2;")
}

//go:build manual && linux

package pipeline

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/avro"

	"github.com/moldau/moldau/test/connect/servers"
)

const (
	changes = "shop.public.orders"
	ledger  = "ledger"
)

// The stages of the table. Each inserts 100 rows, and the first is in the snapshot.
var stages = []string{
	`CREATE TABLE orders (id int PRIMARY KEY, cents bigint NOT NULL, rate numeric(6,2) NOT NULL);
	 CREATE PUBLICATION shop FOR TABLE orders;
	 INSERT INTO orders SELECT i, 10*i, i/4.0 FROM generate_series(1, 100) i`,
	`INSERT INTO orders SELECT i, 10*i, i/4.0 FROM generate_series(101, 200) i`,
	`ALTER TABLE orders ADD note text;
	 INSERT INTO orders SELECT i, 10*i, i/4.0, CASE WHEN i%2 = 0 THEN 'note ' || i END FROM generate_series(201, 300) i`,
	`ALTER TABLE orders ADD tier text NOT NULL DEFAULT 'basic';
	 INSERT INTO orders SELECT i, 10*i, i/4.0, CASE WHEN i%2 = 0 THEN 'note ' || i END FROM generate_series(301, 400) i`,
	`INSERT INTO orders SELECT i, 10*i, i/4.0, CASE WHEN i%2 = 0 THEN 'note ' || i END, 'gold' FROM generate_series(401, 500) i`,
}

// expected returns the first rows of the table and of the ledger. The job knows the added columns from row 401 on.
func expected(count int) (orders, entries []row) {
	for id := 1; id <= count; id++ {
		order, entry := row{"id": id, "cents": 10 * id, "rate": float64(id) / 4}, row{"order_id": id, "gross": 20 * id}
		if id > 200 && id%2 == 0 {
			order["note"] = fmt.Sprint("note ", id)
		}
		if id > 300 {
			order["tier"] = "basic"
		}
		if id > 400 {
			order["tier"], entry["tier"] = "gold", "gold"
			if note, ok := order["note"]; ok {
				entry["note"] = note
			}
		}
		orders, entries = append(orders, order), append(entries, entry)
		if count >= 400 && id <= 400 { // The default of tier changes the rows, so capture reads the table again.
			again := maps.Clone(order)
			again["tier"] = "basic"
			orders, entries = append(orders, again), append(entries, entry)
		}
	}
	return orders, entries
}

func TestColumnsAreAdded(t *testing.T) {
	database := must(servers.StartPostgres())
	t.Cleanup(database.Close)
	r, name := newRig(t), database.NewDatabase(t)
	conn := database.Connect(t, name)
	apply := func(stage int) { must(conn.Exec(t.Context(), stages[stage])) }
	awaitLedger := func(count int) { _, entries := expected(count); r.awaitRows(ledger, entries) }

	apply(0)
	r.run(*binary, "topic", "create", changes, ledger, "-p", "2")
	preview := r.connect("test", "connector.class=DatagenSource", "topic=previewed", "-n", "1")
	if subjects := must(r.registry.Subjects(t.Context())); len(subjects) > 0 || !strings.Contains(preview, `{"`) {
		t.Errorf("a preview registered %q, and showed %s", subjects, preview)
	}
	r.connect("create", "examples/pipeline/capture.yaml", fmt.Sprint("database.port=", database.Port), "database.dbname="+name,
		"database.user="+servers.PostgresUser, "database.password="+servers.PostgresPassword)
	r.createSink(ledger)
	r.createSink(changes, "transforms=row", "transforms.row.type=ExtractField$Value", "transforms.row.field=after")
	stop := r.startFirstJob()
	awaitLedger(100)

	for stage := 1; stage <= 3; stage++ {
		apply(stage)
	}
	awaitLedger(400)
	stop()
	r.startSecondJob()
	apply(4)
	awaitLedger(500)
	orders, _ := expected(500)
	r.awaitRows(changes, orders)

	r.checkVersions(changes+"-key", "id")
	r.checkVersions(changes+"-value", "id cents rate", "id cents rate note=<nil>", "id cents rate note=<nil> tier=basic")
	r.checkVersions(ledger+"-value", "order_id gross", "order_id gross note=<nil> tier=basic")
}

func (r *rig) createSink(topic string, settings ...string) {
	r.connect(append([]string{
		"create", "name=" + topic + "-files", "connector.class=S3Sink", "topics=" + topic, "s3.bucket.name=lake", "format.class=ParquetFormat",
		"flush.size=1000000", "rotate.schedule.interval.ms=1000", "store.url=" + *s3URL, "s3.region=" + os.Getenv("AWS_REGION"),
		"aws.access.key.id=" + os.Getenv("AWS_ACCESS_KEY_ID"), "aws.secret.access.key=" + os.Getenv("AWS_SECRET_ACCESS_KEY"),
	}, settings...)...)
}

// checkVersions compares the fields and defaults of each version of a subject. Of an envelope it takes the row's.
func (r *rig) checkVersions(subject string, want ...string) {
	var got []string
	for _, version := range must(r.registry.Schemas(r.Context(), subject)) {
		fields := must(avro.Parse(version.Schema.Schema)).Root().Fields
		if fields[0].Name == "before" {
			fields = fields[0].Type.Branches[1].Fields
		}
		var names []string
		for _, f := range fields {
			if names = append(names, f.Name); f.HasDefault {
				names[len(names)-1] += fmt.Sprint("=", f.Default)
			}
		}
		got = append(got, strings.Join(names, " "))
	}
	if !slices.Equal(got, want) {
		r.Errorf("the versions of %s have %q, want %q", subject, got, want)
	}
}

//go:build manual && unix

package copy

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/moldau/moldau/test/connect/servers"
	"github.com/moldau/moldau/test/harness/proxy"
	"github.com/moldau/moldau/test/harness/wait"
)

// replicated is two servers, which change roles with each failover.
type replicated struct{ primary, replica *servers.MariaDB }

func startReplicated(t *testing.T, atEnd func(func())) *replicated {
	primary := startMySQL(t, true, atEnd)
	replica, err := primary.StartReplica()
	check(t, err)
	atEnd(replica.Close)
	return &replicated{primary: primary, replica: replica}
}

func (r *replicated) abandon(t *testing.T) {
	const shown = 8000
	log := r.primary.Log()
	t.Logf("the log of the primary ends with:\n%s", log[max(len(log)-shown, 0):])
	r.primary.Close()
	r.replica.Close()
}

// A mysqlTrial copies two databases of MySQL or MariaDB into one of another server, which has the
// trial's name. Each has a failover, and kills the worker at least once.
type mysqlTrial struct {
	*trial
	*replicated
	workload       mysqlGenerator
	source, target *session
	// The connector reaches the primary through door, which listens on doorPort.
	door     *proxy.Proxy
	doorPort int
	// These are numbers of steps.
	killAt, failoverAt int
}

// lagSteps is how long before a failover the replica can stop applying transactions.
const lagSteps = 10

func newMySQLTrial(t *testing.T, pair *replicated, target *servers.MariaDB, seed, job int) *trial {
	r := &mysqlTrial{trial: newTrial(t, seed, mysqlTypes), replicated: pair, target: newSession(t, target), doorPort: *port + 20 + job}
	r.product, r.workload = r, mysqlGenerator{r.generator}
	r.killAt, r.failoverAt = r.IntN(steps), lagSteps+r.IntN(steps-lagSteps)
	r.connect()
	r.openDoor(r.primary)
	t.Cleanup(func() {
		r.door.Close()
		r.target.run("DROP DATABASE IF EXISTS " + r.name)
	})
	r.startWorker(job)
	return r.trial
}

func (r *mysqlTrial) connect() {
	r.source = newSession(r.t, r.primary)
	r.source.run(fmt.Sprintf(r.primary.Pick("SET binlog_transaction_compression = %t", "SET GLOBAL log_bin_compress = %t"), r.oneIn(3)))
}

func (r *mysqlTrial) openDoor(to *servers.MariaDB) {
	var err error
	r.door, err = proxy.New(fmt.Sprint("127.0.0.1:", r.doorPort), fmt.Sprint("127.0.0.1:", to.Port))
	check(r.t, err)
}

func (r *mysqlTrial) createSchema() {
	r.source.run("DROP DATABASE IF EXISTS public; DROP DATABASE IF EXISTS logs; CREATE DATABASE public; CREATE DATABASE logs; FLUSH BINARY LOGS")
	r.target.run("CREATE DATABASE " + r.name)
	for want := 2 + r.IntN(4); len(r.tables) < want; {
		r.apply(r.workload.addTable(nil))
	}
	for _, t := range r.tables {
		for range r.IntN(60) {
			r.apply(step{sql: r.insert(t)})
		}
	}
}

func (r *mysqlTrial) sourceConfig(common settings) settings {
	cfg := with(r.source.capture(r.name), common)
	cfg["database.port"] = strconv.Itoa(r.doorPort)
	if !r.awkward {
		cfg["foreign.key.cascade.handling.mode"] = "snapshot"
	}
	return cfg
}

func (r *mysqlTrial) sinkOf(database string) settings {
	cfg := with(r.target.sink(r.name, r.name), settings{
		"topics.regex": r.name + `\.` + database + `\..*`, "table.name.format": "${source.table}", "tasks.max": pick(r.generator, list("1", "2")),
	})
	if r.restored {
		return cfg
	}
	return with(cfg, autoCreate)
}

func (r *mysqlTrial) advance(n int) {
	if n == r.killAt {
		r.killWorker()
	}
	if n == r.failoverAt-lagSteps && r.oneIn(2) {
		newSession(r.t, r.replica).run("STOP REPLICA SQL_THREAD")
	}
	if n == r.failoverAt {
		r.failOver()
	}
	r.apply(r.workload.nextStep())
}

// failOver sends the connector to the replica, which may still be behind it, and promotes that once it
// has all transactions. The old primary, which is sometimes killed, becomes the replica.
func (r *mysqlTrial) failOver() {
	wait.Until(r.t, "the connector has an offset from the primary, or has failed", func() bool {
		failure, _ := r.failure()
		return r.storedOffset() != nil || failure != ""
	})
	r.note("-- failover")
	r.door.Close()
	r.openDoor(r.replica)
	time.Sleep(time.Duration(r.IntN(400)) * time.Millisecond)
	newSession(r.t, r.replica).run("START REPLICA")
	r.replica.CatchUp(r.t, r.primary)
	if r.oneIn(10) {
		r.primary.Crash()
		check(r.t, r.primary.Start())
	}
	r.replica.Promote(r.t)
	r.primary, r.replica = r.replica, r.primary
	check(r.t, r.replica.Follow(r.primary))
	r.connect()
}

// violations are the errors of a duplicate key, a foreign key, and a row without a partition.
var violations = []uint16{1062, 1451, 1452, 1526, 1761}

// apply runs a step. DDL cannot be rolled back, so a restored copy gets it first.
func (r *mysqlTrial) apply(s step) {
	if r.restored && s.restored != "" {
		r.target.run(strings.NewReplacer(`"public".`, r.name+".", `"logs".`, r.name+".").Replace(s.restored))
	}
	_, err := r.source.db.Exec(s.sql)
	r.note("%s -- %v", s.sql, err)
	if e, ok := errors.AsType[*mysql.MySQLError](err); ok && slices.Contains(violations, e.Number) && s.done == nil {
		r.source.run("ROLLBACK")
	} else if err != nil {
		r.t.Fatalf("%.2000s: %v", s.sql, err)
	} else if s.done != nil {
		s.done()
	}
}

// storedOffset returns the source's offset in the log, or nil.
func (r *mysqlTrial) storedOffset() map[string]any {
	var stored struct {
		Offsets []struct{ Offset map[string]any }
	}
	check(r.t, r.worker.request(r.t.Context(), "GET", "/connectors/"+r.name+"/offsets", nil, &stored))
	for _, o := range stored.Offsets {
		if o.Offset["gtids"] != nil {
			return o.Offset
		}
	}
	return nil
}

func (r *mysqlTrial) markEnd() func() error {
	end := strings.ReplaceAll(r.source.values(r.primary.Pick("SELECT @@gtid_executed", "SELECT @@gtid_binlog_pos"))[0], "\n", "")
	return func() error {
		if offset := r.storedOffset(); offset["gtids"] != end || offset["snapshot"] != nil {
			return fmt.Errorf("the source is at %v of %s", offset, end)
		}
		return nil
	}
}

func (r *mysqlTrial) copiedTables() []*table { return r.tables }

func (r *mysqlTrial) rows(t *table) (source, copied []string) {
	return r.source.rowsOf(t.schema, t), r.target.rowsOf(r.name, t)
}

// rowsOf is like that of PostgreSQL: the server makes the texts, and what is missing counts as empty or NULL.
func (s *session) rowsOf(database string, t *table) []string {
	present := s.values(fmt.Sprintf("SELECT CONCAT(column_name, IF(data_type IN ('json', 'longtext', 'varchar'), ' as text', '')) FROM information_schema.columns "+
		"WHERE table_schema = %s AND table_name = %s", literal(database), literal(t.name)))
	if len(present) == 0 {
		return nil
	}
	var values []string
	for _, c := range t.columns {
		shown := "NULL"
		if slices.Contains(present, c.name+" as text") {
			shown = cmp.Or(shownFromText[c.show], c.show, "@")
		} else if slices.Contains(present, c.name) {
			shown = cmp.Or(c.show, "@")
		}
		text := "CAST(CONVERT(" + strings.ReplaceAll(shown, "@", quote(c.name)) + " USING utf8mb4) AS BINARY)"
		values = append(values, fmt.Sprintf("QUOTE(IF(LENGTH(%s) > 200, SHA2(%[1]s, 224), %[1]s))", text))
	}
	rows := s.values(fmt.Sprintf("SELECT CONCAT_WS(',', %s) FROM %s", strings.Join(values, ", "), quote(database, t.name)))
	slices.Sort(rows)
	return rows
}

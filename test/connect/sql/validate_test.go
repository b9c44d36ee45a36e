//go:build manual

package sql

import (
	"strings"
	"testing"

	"github.com/moldau/moldau/connect/sqlsink"
)

func (d *target) validate(more settings) error {
	return sqlsink.Sink.Validate(d.t.Context(), d.connector(more))
}

func TestValidate(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		expectError(t, d.validate(settings{"connection.password": "wrong"}), "connection.password: ...the login failed")
		if d.mySQL { // it makes a certificate of its own
			expectError(t, d.validate(settings{"connection.sslmode": "verify_ca"}), "connection.url: ...certificate")
		} else {
			expectError(t, d.validate(settings{"connection.sslmode": "require"}), "connection.url: ...TLS")
		}
		expectError(t, d.validate(nil), "table.name.format: ...CREATE TABLE...auto.create")
		if err := d.validate(settings{"auto.create": "true"}); err != nil {
			t.Error(err)
		}
		d.expect("SELECT count(*) FROM information_schema.tables WHERE table_schema = '"+d.pick("public", d.name)+"'", "0")
		d.run("CREATE TABLE t (id int)")
		expectError(t, d.validate(keyed), "ALTER TABLE...ADD UNIQUE")
		d.run("CREATE VIEW v AS SELECT * FROM t")
		expectError(t, d.validate(settings{"topics": "v"}), "not a table")
		if !d.postgres {
			d.run("ALTER TABLE t ENGINE=MyISAM")
			expectError(t, d.validate(nil), "ENGINE=InnoDB")
		}
		d.proxied().down.Store(true)
		expectError(t, d.validate(nil), "connection.url: ...the server is running")
	})
}

// TestGrants runs the statements that validation asks for, and then needs no other privilege.
func TestGrants(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		user := "user_" + d.name
		d.run("CREATE TABLE t (id int PRIMARY KEY, n int)")
		d.run("CREATE USER " + user + d.pick(" PASSWORD 'secret'", "@'127.0.0.1' IDENTIFIED BY 'secret'"))
		d.run(d.pick("REVOKE CREATE ON SCHEMA public FROM PUBLIC", "GRANT REFERENCES ON t TO "+user+"@'127.0.0.1'"))
		config := with(keyed, settings{"connection.user": user, "connection.password": "secret"})
		err := d.validate(config)
		expectError(t, err, "offsets.table.name: ...run: GRANT ...CREATE...table.name.format: ...GRANT DELETE...GRANT INSERT...GRANT SELECT...GRANT UPDATE")
		for line := range strings.Lines(err.Error()) {
			_, statements, _ := strings.Cut(line, "run: ")
			statements, _, _ = strings.Cut(statements, "; or ")
			for statement := range strings.SplitSeq(statements, "; ") {
				d.run(statement)
			}
		}
		d.open(config).put(plain("1", `{"n": 1}`), plain("2", `{"n": 1}`), plain("1", `{"n": 2}`), plain("2", ""))
		d.expect("SELECT * FROM t", "1|2")
		if err := d.validate(config); err != nil {
			t.Error(err)
		}
		if d.postgres {
			expectError(t, d.validate(with(config, settings{"auto.evolve": "true"})), `ALTER TABLE "t" OWNER TO `+user)
		}
	})
}

//go:build manual

package mysql

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/security/certs"
	"github.com/moldau/moldau/test/connect/servers"
)

// obey runs each GRANT that an error recommends.
func (d *database) obey(err error) {
	for _, match := range regexp.MustCompile("run: (GRANT .*? TO `.*?`@`.*?`)").FindAllStringSubmatch(err.Error(), -1) {
		d.exec(match[1])
	}
}

func TestMissingGrantsAndSettings(t *testing.T) {
	onBoth(t, twoRows+"REVOKE ALL PRIVILEGES, GRANT OPTION FROM $db; GRANT SELECT (id) ON t TO $db", func(k *task) {
		k.setGlobal("binlog_format", "MIXED")
		k.setGlobal("binlog_row_image", "MINIMAL")
		k.setGlobal("binlog_row_metadata", "MINIMAL")
		err := k.validate()
		k.mentions(err, "GRANT REPLICATION SLAVE", "GRANT REPLICATION CLIENT", "GRANT SELECT ON `$db`.`t`", k.Pick("GRANT LOCK TABLES", ""),
			"binlog_format=MIXED", "binlog_row_image=MINIMAL", "binlog_row_metadata=MINIMAL")
		k.obey(err)
		for _, match := range regexp.MustCompile(`run (SET .*?'),`).FindAllStringSubmatch(k.stops("binlog_format").Error(), -1) {
			k.exec(match[1])
		}
		check(k.t, k.validate())
		k.expectOnce("t")
	})
}

func TestGrantsThroughARole(t *testing.T) {
	onBoth(t, twoRows+"REVOKE ALL PRIVILEGES, GRANT OPTION FROM $db; CREATE ROLE r$db", func(k *task) {
		k.exec("GRANT SELECT, RELOAD, REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO r$db; GRANT r$db TO $db; SET DEFAULT ROLE r$db " + k.Pick("TO", "FOR") + " $db")
		check(k.t, k.validate())
		k.expectOnce("t")
	})
}

func TestRefusedConfigs(t *testing.T) {
	onBoth(t, twoRows, func(k *task) {
		for _, c := range []struct{ name, value, want string }{
			{"database.password", "wrong", "the login failed"},
			{"table.include.list", "t", "write it as DATABASE.TABLE"},
			{"column.exclude.list", "$db.t.secret", "hides nothing"},
			{"signal.data.collection", "$db.signals", "sees no table"},
			{"gtid.source.includes", "a.*", "not supported"},
			{"database.requireSSL", "true", "not supported"},
		} {
			k.mentions(k.task(c.name, c.value).validate(), c.name+": ", c.want)
		}
		k.exec("CREATE TABLE m (id int) ENGINE=MyISAM; CREATE TABLE merged (id int) ENGINE=MERGE UNION=(m); " + k.Pick("", "CREATE TABLE h (id int) WITH SYSTEM VERSIONING"))
		k.mentions(k.validate(), "$db.m has no key and the engine MyISAM", "$db.merged has the engine", k.Pick("", "system versioning"))
	})
}

func TestQueriesThatDiscloseHiddenColumns(t *testing.T) {
	onBoth(t, twoRows, func(k *task) {
		k.set("include.query", "true", "column.exclude.list", "$db.t.v")
		check(k.t, k.validate())
		k.mentions(&k.log, "statements disclose the values")
	})
}

func TestTableHiddenByGrants(t *testing.T) {
	setup := twoRows + "CREATE TABLE hidden LIKE t; INSERT INTO hidden SELECT * FROM t; REVOKE SELECT, LOCK TABLES ON $db.* FROM $db; GRANT SELECT ON t TO $db"
	onBoth(t, setup, func(k *task) {
		k.set("snapshot.locking.mode", "none")
		check(k.t, k.validate())
		k.mentions(&k.log, "tables that the user does not see")
		k.catchUp()
		k.exec("INSERT INTO hidden VALUES (3, 'c')")
		k.obey(k.stops("table $db.hidden, which the user may not read"))
		k.expectCopy("t", "hidden")
	})
}

// serverCertificate returns the options of a server with TLS, and the directory with ca.pem and client.pem.
func serverCertificate(t *testing.T) (options []string, dir string) {
	authority, err := certs.NewAuthority("test")
	check(t, err)
	request := certs.Request{Hosts: []string{"127.0.0.1"}}
	request.Subject.CommonName = "node"
	pair, err := authority.Issue(request)
	check(t, err)
	dir, err = os.MkdirTemp("", "moldau-mysql-tls-") // which the server's account can enter, unlike t.TempDir
	check(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	check(t, os.Chmod(dir, 0o755))
	for name, content := range map[string][]byte{"ca": authority.Pair().Certificate, "cert": pair.Certificate, "key": pair.Key, "client": pair.Keystore()} {
		path := filepath.Join(dir, name+".pem")
		check(t, os.WriteFile(path, content, 0o644))
		if name != "client" {
			options = append(options, "--ssl-"+name+"="+path)
		}
	}
	return options, dir
}

// These share a server, because their options cannot be set while one runs.
func TestServerOptions(t *testing.T) {
	onEach(t, func(t *testing.T, p *product) {
		options, dir := serverCertificate(t)
		server := another(t, func() (*servers.MariaDB, error) {
			return p.start(append(options, "--lower-case-table-names=1", "--binlog-ignore-db=ignored")...)
		})
		t.Run("TLS", func(t *testing.T) {
			k := p.databaseOn(t, server, twoRows+"ALTER USER $db REQUIRE X509").task("database.ssl.mode", "verify_identity")
			k.mentions(k.validate(), "unknown authority")
			k.set("database.ssl.truststore", filepath.Join(dir, "ca.pem"))
			k.mentions(k.validate(), "the login failed")
			k.set("database.ssl.keystore", filepath.Join(dir, "client.pem"))
			k.catchUp()
			k.exec("DELETE FROM t WHERE id = 1")
			k.expectOnce("t")
		})
		t.Run("letter case", func(t *testing.T) {
			k := p.databaseOn(t, server, "CREATE TABLE Orders (id int PRIMARY KEY); INSERT INTO ORDERS VALUES (1)").task("table.include.list", "$db.Orders")
			k.catchUp()
			k.exec("TRUNCATE " + strings.ToUpper(k.name) + ".ORDERS; INSERT INTO oRDERS VALUES (2)")
			k.expectOnce("orders")
		})
		t.Run("filter", func(t *testing.T) {
			k := p.databaseOn(t, server, twoRows+"GRANT SELECT, LOCK TABLES ON *.* TO $db").task("database.include.list", "$db,ignored")
			check(t, k.validate())
			k.mentions(&k.log, "does not log TRUNCATE")
			k.catchUp()
			k.session().exec("CREATE DATABASE ignored; USE ignored; CREATE TABLE t (id int PRIMARY KEY)")
			k.stops("binlog-ignore-db", "table ignored.t")
			k.mentions(k.validate(), "table ignored.t")
		})
	})
}

func TestTransactionWithoutAGTID(t *testing.T) {
	k := mySQL.database(t, twoRows).task()
	k.catchUp()
	k.crash()
	k.exec("SET GLOBAL gtid_mode = ON_PERMISSIVE; SET GLOBAL gtid_mode = OFF_PERMISSIVE; DELETE FROM t WHERE id = 1")
	err := k.validate()
	k.exec("SET GLOBAL gtid_mode = ON_PERMISSIVE; SET GLOBAL gtid_mode = ON; INSERT INTO t VALUES (3, 'c')")
	k.mentions(err, "gtid_mode=OFF_PERMISSIVE")
	k.recovers("without a GTID")
}

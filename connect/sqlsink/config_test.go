package sqlsink

import (
	"maps"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/tlsconfig"
)

func parse(more connect.Config) (*config, error) {
	raw := connect.Config{urlSetting: "jdbc:postgresql://db.invalid/shop", "connection.user": "app"}
	maps.Copy(raw, more)
	parsed, err := settings.Parse(raw)
	if err != nil {
		return nil, err
	}
	return parseConfig(parsed)
}

func TestRefusedSettings(t *testing.T) {
	const pg, my = "jdbc:postgresql://db.invalid/shop?password=hunter2&", "jdbc:mysql://db.invalid/shop?password=hunter2&"
	for _, c := range []struct{ name, value, want string }{
		{urlSetting, "jdbc:oracle://db.invalid/shop", `"oracle" is not supported`},
		{urlSetting, "jdbc:mysql://db.invalid/", "must have the form"},
		{urlSetting, "jdbc:postgresql:shop", "must have the form"},
		{urlSetting, "jdbc:postgresql://a.invalid,b.invalid/shop", "one host"},
		{urlSetting, "jdbc:postgresql://app:hunter2@%2Fsockets/shop", "must have the form"},
		{urlSetting, "jdbc:postgresql://db.invalid:70000/shop", "the port"},
		{urlSetting, pg + "a=%hunter2", "percent-encoded"},
		{urlSetting, pg + "loggerFile=log", `"loggerFile"`},
		{urlSetting, pg + "host=other", `"host"`},
		{urlSetting, pg + "sslmode=maybe", "use disable"},
		{urlSetting, my + "allowLoadLocalInfile=true", `"allowLoadLocalInfile"`},
		{urlSetting, my + "allowAllFiles=true", `"allowAllFiles"`},
		{urlSetting, my + "sessionVariables=sql_mode=''", `"sessionVariables"`},
		{urlSetting, my + "currentSchema=a", `"currentSchema"`},
		{"connection.sslpassword", "x", "not supported"},
		{"connection.user", "", "required"},
		{"dialect.name", "MySqlDatabaseDialect", "does not agree"},
		{"table.types", "TABLE,VIEW", `"VIEW"`},
		{"timestamp.fields.list", "created", "not supported"},
		{"trim.sensitive.log", "true", "not supported"},
		{"unavailable.value.placeholder", "hex:6", "pairs"},
		{"db.timezone", "Mars/Olympus", "time zone"},
		{"delete.enabled", "true", "pk.mode=record_key"},
		{tableSetting, "a.b.c", "SCHEMA.TABLE"},
		{tableSetting, "${source.name}", "no variable other"},
		{offsetsSetting, strings.Repeat("é", 32), "64 bytes"},
	} {
		_, err := parse(connect.Config{c.name: c.value})
		if err == nil || !strings.HasPrefix(err.Error(), c.name+": ") || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s=%s: got %v, want %q", c.name, c.value, err, c.want)
		}
	}
}

func TestAcceptedSettings(t *testing.T) {
	c, err := parse(connect.Config{
		urlSetting: "jdbc:postgresql://[::1]/shop?user=other&password=a%26b&currentSchema=s&reWriteBatchedInserts=true", "batch.size": "10",
		"connection.attempts": "3", "table.types": "PARTITIONED TABLE,TABLE", tableSetting: "shop.Raw.in_${topic}", "quote.sql.identifiers": "never",
	})
	if err != nil {
		t.Fatal(err)
	}
	if c.Host != "::1" || c.Port != 5432 || c.User != "app" || c.Password != "a&b" || c.SearchPath != "s" {
		t.Errorf("got %+v", *c.Address)
	}
	if name, err := c.tableFor("A.b"); name != (tableName{"raw", "in_a.b"}) {
		t.Errorf("got table %v, %v", name, err)
	}
}

func TestDebeziumSettings(t *testing.T) {
	raw := connect.Config{
		"connector.class": debeziumClass, "connection.user": "", "connection.username": "dbz", "connection.pool.max_size": "5",
		"insert.mode": "upsert", "primary.key.mode": "record_key", "delete.enabled": "true", "schema.evolution": "basic",
		"use.time.zone": "Europe/Prague", "field.exclude.list": "secret,a.B:note",
	}
	c, err := parse(raw)
	if err != nil {
		t.Fatal(err)
	}
	if c.User != "dbz" || c.keyMode != "record_key" || !c.create || !c.evolve || c.zone.String() != "Europe/Prague" {
		t.Errorf("got %+v", *c)
	}
	if c.selects("t", "secret") || c.selects("a.B", "note") || !c.selects("t", "note") {
		t.Error("the wrong fields are left out")
	}
	to := destination{topic: "a.B", source: sourceTable{Schema: "S", Table: "x.y"}}
	for format, want := range map[string]tableName{
		"":                                  {name: "a_b"},
		"raw.${topic}":                      {schema: "raw", name: "a_b"},
		"${source.schema}.t${source.table}": {schema: "s", name: "tx.y"},
	} {
		raw["collection.name.format"] = format
		if c, err = parse(raw); err != nil {
			t.Fatal(err)
		}
		if got, err := c.tableAt(to); got != want || err != nil {
			t.Errorf("%q: got %v, %v; want %v", format, got, err, want)
		}
	}
	raw["column.naming.strategy"] = "com.example.Mine"
	if _, err := parse(raw); err == nil {
		t.Error("a naming strategy is accepted")
	}
}

func TestSecurity(t *testing.T) {
	for query, want := range map[string]tlsconfig.Mode{
		"": tlsconfig.Prefer, "ssl": tlsconfig.VerifyFull, "useSSL=false": tlsconfig.Disable, "sslMode=REQUIRED": tlsconfig.Require,
		"useSSL=true&verifyServerCertificate=false": tlsconfig.Require, "requireSSL=true&useSSL=false": tlsconfig.VerifyFull,
		"sslMode=VERIFY_CA&serverTimezone=Asia/Shanghai": tlsconfig.VerifyCA, "ssl=true&sslfactory=org.postgresql.ssl.NonValidatingFactory": tlsconfig.Require,
		"useSSL=false&sslMode=VERIFY_IDENTITY": tlsconfig.VerifyFull,
	} {
		c, err := parse(connect.Config{urlSetting: "jdbc:mysql://db.invalid/shop?" + query})
		if err != nil || c.Security != want || want == tlsconfig.VerifyFull && c.TLSConfig().InsecureSkipVerify {
			t.Errorf("%q: got %+v, %v; want %v", query, c, err, want)
		}
	}
}

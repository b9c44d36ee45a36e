package plugins

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

const converterPrefix = "value.converter."

var avroWorker = []string{
	"value.converter=AvroConverter", converterPrefix + "schema.registry.url=https://registry", converterPrefix + "basic.auth.user.info=worker:of-the-worker",
}

func TestWorkersLoginStaysWithItsRegistry(t *testing.T) {
	for setting, inherits := range map[string]bool{
		"scrub.invalid.names=true":                               true,
		"schema.registry.url=https://registry":                   true,
		"schema.registry.url=https://elsewhere":                  false,
		"schema.registry.ssl.endpoint.identification.algorithm=": false,
		"schema.registry.ssl.protocol=TLSv1.2":                   false,
	} {
		c := loadSink(t, avroWorker, converterPrefix+setting)
		if err := c.Err(); err != nil {
			t.Fatalf("%s: %v", setting, err)
		}
		if got := c.Value.Config["basic.auth.user.info"] != ""; got != inherits {
			t.Errorf("%s: the connector has the worker's login: %v", setting, got)
		}
	}
}

func TestRegistryFilesAreConfined(t *testing.T) {
	dir := t.TempDir()
	outside := converterPrefix + "schema.registry.ssl.keystore.location=" + filepath.Join(t.TempDir(), "key.pem")
	for _, c := range []struct{ worker, config, problem string }{
		{"", outside, "only in the worker's files.allowed.paths"},
		{AllowedPathsSetting + "=" + dir, outside, "outside the directories"},
		{outside, "", "no such file"}, // the worker's own file is opened
	} {
		err := loadSink(t, append(strings.Fields(c.worker), avroWorker...), strings.Fields(c.config)...).Err()
		if !strings.Contains(fmt.Sprint(err), c.problem) {
			t.Errorf("worker %q, connector %q: got %v, want %q", c.worker, c.config, err, c.problem)
		}
	}
}

func TestRegistrySecretsAreMasked(t *testing.T) {
	for _, name := range []string{"basic.auth.user.info", "bearer.auth.token", "schema.registry.ssl.key.password", "schema.registry.ssl.keystore.key"} {
		if got := loadSink(t, avroWorker, converterPrefix+name+"=a:secret").Masked()[converterPrefix+name]; got != mask {
			t.Errorf("%s is shown as %q", name, got)
		}
	}
}

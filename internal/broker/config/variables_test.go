package config

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const classPrefix = "org.apache.kafka.common.config.provider."

func TestProvidersResolveVariables(t *testing.T) {
	t.Setenv("DATA", "/data")
	t.Setenv("ID", "7")
	file := filepath.ToSlash(writeFile(t, "values", "rack=old\nrack=${env:ID}\npartitions=12\n"))
	dir := filepath.ToSlash(filepath.Dir(writeFile(t, "port", "9192")))
	b := newBroker(t, properties(t, "config.providers=env,f,directory,\n"+
		"config.providers.f.class="+classPrefix+"FileConfigProvider\n"+
		"config.providers.f.param.allowed.paths="+file+"\n"+
		"config.providers.env.param.allowlist.pattern=DATA|ID\n"+
		"broker.id=${env:ID}\nlog.dirs=${env:DATA}/a,${env:DATA}/b\n"+
		"num.partitions=${f:"+file+":partitions}\nbroker.rack=${f:"+file+":rack}\n"+
		"listeners=PLAINTEXT://localhost:${directory:"+dir+":port}\n"+
		"fetch.max.bytes=${env:OVERRIDDEN}"), properties(t, "fetch.max.bytes=2048"))
	if b.NodeID != 7 || b.NumPartitions != 12 || b.Listeners[0].Port != 9192 || !slices.Equal(b.LogDirs, []string{"/data/a", "/data/b"}) {
		t.Errorf("node %d, %d partitions, %v, %v", b.NodeID, b.NumPartitions, b.Listeners, b.LogDirs)
	}
	if b.Rack != "${env:ID}" {
		t.Errorf("a resolved value was resolved again: %q", b.Rack)
	}
	if len(b.Warnings)+len(b.WithoutEffect) > 0 {
		t.Errorf("warnings %q, without effect %q", b.Warnings, b.WithoutEffect)
	}
}

func TestVariableWithoutProviderIsLiteral(t *testing.T) {
	t.Setenv("DATA", "/data")
	for _, dir := range []string{"${env:DATA}", "${DATA}"} {
		b := newBroker(t, properties(t, "node.id=1\nlog.dirs="+dir))
		if b.LogDirs[0] != dir || len(b.Warnings) != 1 || !strings.HasPrefix(b.Warnings[0], "test.properties:2: log.dirs: the text ${...} is taken literally") {
			t.Errorf("%v, warnings %q", b.LogDirs, b.Warnings)
		}
	}
	_, err := New(properties(t, "node.id=${env:ID}"))
	wantError(t, err, "node.id=${env:ID}", "set config.providers=env,file")
}

func TestUnresolvableVariables(t *testing.T) {
	t.Setenv("DATA", "/data")
	file := filepath.ToSlash(writeFile(t, "values", "k=v"))
	dir := filepath.ToSlash(filepath.Dir(file))
	for text, want := range map[string]string{
		"log.dirs=${env:MOLDAU_TEST_UNSET}":      "test.properties:3: log.dirs: cannot resolve ${env:MOLDAU_TEST_UNSET}: the environment variable MOLDAU_TEST_UNSET is not set",
		"log.dirs=${env:DATA:/default}":          "neither a path nor a default",
		"log.dirs=${file:k}":                     "the path is missing",
		"log.dirs=${file:" + file + ":other}":    `has no property "other"`,
		"log.dirs=${file:" + file + "x:k}":       "valuesx",
		"log.dirs=${directory:" + dir + ":../v}": "is not a file name",
		"config.providers=vault":                 `provider "vault" is not built in`,
		"config.providers.env.class=a.Plugin":    `provider "env" is not built in`,

		"config.providers.env.param.allowlist.pattern=(":                                                      "missing closing )",
		"config.providers.env.param.allowlist.pattern=DAT\nlog.dirs=${env:DATA}":                              "DATA does not match",
		"config.providers.file.param.allowed.paths=" + dir + "/a\nlog.dirs=${file:" + dir + "/a/../values:k}": "outside the provider's allowed.paths",
	} {
		_, err := New(properties(t, "node.id=1\nconfig.providers=env,file,directory\n"+text))
		wantError(t, err, want)
	}
}

func TestResolvedValuesAreNotShown(t *testing.T) {
	for _, value := range []string{"hunter2", "delete,hunter2", " \"hunter2\"\n\thunter2\n", "https://user:hunter2@h:1", "a:hunter2"} {
		t.Setenv("SECRET", value)
		for _, name := range []string{"num.partitions", "broker.id", "log.cleanup.policy", "listeners", "advertised.listeners",
			"listener.security.protocol.map", "inter.broker.listener.name", "authorizer.class.name", "cluster.secret.file", "controller.quorum.voters"} {
			_, err := New(properties(t, "config.providers=env\nnode.id=1\n"+name+"=${env:SECRET}"))
			if err == nil || strings.Contains(strings.ToLower(err.Error()), "hunter2") {
				t.Errorf("%s=%q: %v", name, value, err)
			}
		}
	}
	t.Setenv("SECRET", "3")
	_, err := New(properties(t, "config.providers=env\nnode.id=1\ndelete.topic.enable=${env:SECRET}"))
	wantError(t, err, "test.properties:3: delete.topic.enable=${env:SECRET}: ")
}

//go:build manual && linux

package objects

import (
	"errors"
	"io/fs"
	"os/user"
	"slices"
	"testing"

	native "github.com/colinmarc/hdfs/v2"
	krb "github.com/jcmturner/gokrb5/v8/client"
	krbconfig "github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/keytab"

	"github.com/moldau/moldau/connect/hdfs"
)

func hdfsTarget(t *testing.T) target {
	if *namenode == "" {
		t.Skip("run with make suite NAME=connectors-hdfs")
	}
	return hdfsTargetAs(t, native.ClientOptions{Addresses: []string{*namenode}, User: must(user.Current()).Username})
}

// hdfsTargetAs takes the login of the test's own client, and the settings for that of the sink.
func hdfsTargetAs(t *testing.T, options native.ClientOptions, login ...string) target {
	client := must(native.NewClient(options))
	t.Cleanup(func() { _ = client.Close() })
	var walk func(dir string) []string
	walk = func(dir string) (names []string) {
		entries, err := client.ReadDir("/" + dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			t.Error(err)
		}
		for _, e := range entries {
			if name := dir + "/" + e.Name(); e.IsDir() {
				names = append(names, walk(name)...)
			} else {
				names = append(names, name)
			}
		}
		return names
	}
	return target{
		plugin: hdfs.Sink, reader: "spark", prefix: "hdfs://" + *namenode, walk: walk,
		read: func(name string) ([]byte, error) { return client.ReadFile("/" + name) },
		config: func(entries ...string) map[string]string {
			return configOf("hdfs.md", 0, slices.Concat([]string{"store.url=hdfs://" + *namenode}, login, entries)...)
		},
	}
}

func TestHDFSKit(t *testing.T) { testKit(t, hdfsTarget(t)) }

func TestHDFSValidation(t *testing.T) {
	testValidation(t, hdfsTarget(t).config, map[string]string{
		"hdfs.user=nobody topics.dir=closed":      "hdfs dfs -chown -R nobody /closed",
		"store.url=hdfs://" + freeAddress():       "check that the NameNode",
		"format.class=io.confluent.orc.OrcFormat": "is not supported",
	})
}

func TestHDFSKilledWorkers(t *testing.T) {
	testKilledWorkers(t, hdfsTarget(t), map[string][]string{
		"parquet-page":  nil,
		"parquet-typed": append(typed, "partitioner.class=FieldPartitioner", "partition.field.name=country", "connector.class=io.confluent.connect.hdfs3.Hdfs3SinkConnector"),
		"json-clock":    {"format.class=JsonFormat", "timestamp.extractor=Wallclock", "path.format='at_second'=HHmmss", "partition.duration.ms=5000"},
	})
}

func kerberosTarget(t *testing.T) target {
	if *kdcDir == "" {
		t.Skip("run with make suite NAME=kerberos")
	}
	keys, conf := *kdcDir+"/connect.keytab", *kdcDir+"/krb5.conf"
	options := native.ClientOptions{
		Addresses:                    []string{*namenode},
		KerberosClient:               krb.NewWithKeytab("hdfs/localhost", "HOME.TEST", must(keytab.Load(*kdcDir+"/hdfs.keytab")), must(krbconfig.Load(conf)), krb.DisablePAFXFAST(true)),
		KerberosServicePrincipleName: "hdfs/localhost",
		DataTransferProtection:       "privacy",
	}
	superuser := must(native.NewClient(options))
	defer superuser.Close()
	if err := errors.Join(superuser.Mkdir("/"+t.Name(), 0o755), superuser.Chown("/"+t.Name(), "connect", "connect")); err != nil {
		t.Fatal(err)
	}
	return hdfsTargetAs(t, options, "hdfs.authentication.kerberos=true", "connect.hdfs.principal=connect@HOME.TEST", "connect.hdfs.keytab="+keys,
		"hdfs.namenode.principal=hdfs/localhost@HOME.TEST", "kerberos.config.path="+conf, "dfs.data.transfer.protection=privacy")
}

func TestKerberosKit(t *testing.T) { testKit(t, kerberosTarget(t)) }

func TestKerberosValidation(t *testing.T) {
	testValidation(t, kerberosTarget(t).config, map[string]string{
		"connect.hdfs.principal=nobody@HOME.TEST":         "KDC_ERR_C_PRINCIPAL_UNKNOWN",
		"connect.hdfs.keytab=" + *kdcDir + "/hdfs.keytab": "key not found in keytab",
	})
}

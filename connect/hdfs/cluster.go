package hdfs

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"os"
	"os/user"
	"path"
	"strings"
	"time"

	"github.com/colinmarc/hdfs/v2"
	krb "github.com/jcmturner/gokrb5/v8/client"
	krbconfig "github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/keytab"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/filesink/layout"
	"github.com/moldau/moldau/connect/internal/httpsink"
	"github.com/moldau/moldau/internal/base/sockets"
)

const (
	principalSetting = "connect.hdfs.principal"
	keytabSetting    = "connect.hdfs.keytab"
	serviceSetting   = "hdfs.namenode.principal"
	krb5Setting      = "kerberos.config.path"
)

var clientSettings = connect.Settings{
	{Name: "store.url", Doc: "`hdfs://HOST:PORT`, optionally with a path. For high availability, list the NameNodes: `hdfs://HOST:PORT,HOST:PORT`."},
	{Name: "hdfs.url", Doc: "The older name of `store.url`."},
	{Name: "hdfs.user", Doc: "The user, without Kerberos. By default `HADOOP_USER_NAME` of the worker, or its own user."},
	{Name: "dfs.client.use.datanode.hostname", Type: connect.SettingBoolean, Default: "false", Doc: "Reach DataNodes by their host names rather than their addresses."},
	{Name: "hdfs.authentication.kerberos", Type: connect.SettingBoolean, Default: "false", Doc: "Authenticate with Kerberos."},
	{Name: principalSetting, Doc: "The connector's principal, `NAME@REALM`. `_HOST` stands for the worker's host name."},
	{Name: keytabSetting, Doc: "The keytab file of that principal."},
	{Name: serviceSetting, Doc: "The NameNode's principal, such as `nn/_HOST@EXAMPLE.COM`."},
	{Name: krb5Setting, Default: "/etc/krb5.conf", Doc: "The Kerberos config file."},
	{Name: "dfs.data.transfer.protection", OneOf: []string{"authentication", "integrity", "privacy"}, Doc: "The cluster's setting of that name, if it has one."},
}

// timeout bounds each exchange with a server, since the client takes no context.
const timeout = 30 * time.Second

// A cluster is how to reach HDFS.
type cluster struct {
	setting string // the one with the URL
	root    string // the absolute path in the URL
	options hdfs.ClientOptions
}

// newCluster makes no request.
func newCluster(c *connect.Connector) (_ *cluster, err error) {
	cl, dial := &cluster{setting: "store.url"}, sockets.DialWithin(10*time.Second)
	if c.Config["store.url"] == "" && c.Config["hdfs.url"] != "" {
		cl.setting = "hdfs.url"
	}
	cl.options = hdfs.ClientOptions{
		UseDatanodeHostname: c.Config.Bool("dfs.client.use.datanode.hostname"), DataTransferProtection: c.Config["dfs.data.transfer.protection"],
		NamenodeDialFunc: dial, DatanodeDialFunc: dial, NamenodeReadTimeout: timeout, NamenodeWriteTimeout: timeout,
	}
	if !cl.parseURL(c.Config[cl.setting]) {
		return nil, httpsink.Invalid(cl.setting, "it must be hdfs://HOST:PORT, with the RPC address of a NameNode, or of several with commas between them")
	}
	if c.Config.Bool("hdfs.authentication.kerberos") {
		return cl, cl.useKerberos(c)
	}
	if cl.options.User = cmp.Or(c.Config["hdfs.user"], os.Getenv("HADOOP_USER_NAME")); cl.options.User == "" {
		own, err := user.Current()
		if err != nil {
			return nil, httpsink.Invalid("hdfs.user", "it is required, because the worker's own user has no name")
		}
		cl.options.User = own.Username
	}
	return cl, nil
}

func (cl *cluster) parseURL(url string) bool {
	rest, ok := strings.CutPrefix(url, "hdfs://")
	hosts, dir, _ := strings.Cut(rest, "/")
	for host := range strings.SplitSeq(hosts, ",") {
		if host = strings.TrimSpace(host); host == "" || strings.Contains(host, "@") {
			return false
		}
		if _, _, err := net.SplitHostPort(host); err != nil {
			host += ":8020"
		}
		cl.options.Addresses = append(cl.options.Addresses, host)
	}
	cl.root = path.Join("/", dir)
	return ok && layout.CheckDir(dir) == nil
}

func (cl *cluster) useKerberos(c *connect.Connector) error {
	host, _ := os.Hostname()
	name, realm, _ := strings.Cut(strings.ReplaceAll(c.Config[principalSetting], "_HOST", strings.ToLower(host)), "@")
	if name == "" || realm == "" {
		return httpsink.Invalid(principalSetting, "Kerberos requires it, as NAME@REALM")
	}
	if cl.options.KerberosServicePrincipleName, _, _ = strings.Cut(c.Config[serviceSetting], "@"); cl.options.KerberosServicePrincipleName == "" {
		return httpsink.Invalid(serviceSetting, "Kerberos requires it, such as nn/_HOST@%s", realm)
	}
	keys := keytab.New()
	content, err := readFile(c, keytabSetting)
	if err != nil {
		return err
	}
	if keys.Unmarshal(content) != nil { // whose error can quote the keys
		return httpsink.Invalid(keytabSetting, "the file is not a keytab")
	}
	if content, err = readFile(c, krb5Setting); err != nil {
		return err
	}
	config, err := krbconfig.NewFromString(string(content))
	if config == nil { // it also returns an error for directives that it ignores
		return httpsink.Invalid(krb5Setting, "%w", err)
	}
	cl.options.KerberosClient = krb.NewWithKeytab(name, realm, keys, config, krb.DisablePAFXFAST(true))
	cl.options.SkipSaslForPrivilegedDatanodePorts = true
	return nil
}

func readFile(c *connect.Connector, setting string) ([]byte, error) {
	f, err := c.OpenFile(c.Config[setting], os.O_RDONLY, 0)
	if err != nil {
		return nil, httpsink.Invalid(setting, "Kerberos requires this file: %w", err)
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, 1<<20))
}

func (cl *cluster) connect() (_ *store, err error) {
	s := &store{root: cl.root, kerberos: cl.options.KerberosClient}
	if s.client, err = hdfs.NewClient(cl.options); err != nil {
		s.logOut()
		return nil, connect.Retriable(fmt.Errorf("connecting to HDFS: %w", err))
	}
	return s, nil
}

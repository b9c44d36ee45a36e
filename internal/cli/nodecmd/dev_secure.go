package nodecmd

import (
	"crypto/rand"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"text/template"
	"unicode/utf16"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/control/peer"
	"github.com/moldau/moldau/internal/security/certs"
	"github.com/moldau/moldau/internal/security/clientsec"
)

const (
	devAdmin     = "admin"
	devMechanism = "SCRAM-SHA-512"
)

// The files of a devSecurity. The CA, the password and the secret are kept from run to run.
const (
	devCAFile       = "ca.pem"
	devCAKeyFile    = "ca.key"
	devPasswordFile = "admin.password"
	devSecretFile   = "cluster.secret"
	devNodeFile     = "node.pem" // the key and certificate of all nodes, and of the worker
	devJavaFile     = "client.properties"
	devKcatFile     = "librdkafka.properties"
)

// devSecurity is the directory of credentials of dev --secure, which only its owner can read. Nodes
// never get a secret as an argument. A nil devSecurity is dev without security.
type devSecurity struct {
	dir      string
	password string
}

// openDevSecurity generates what is missing in dataDir, and a new certificate so that none expires.
func openDevSecurity(dataDir string) (*devSecurity, error) {
	if _, err := os.Stat(filepath.Join(dataDir, "meta.properties")); err == nil {
		return nil, fmt.Errorf("%s holds the data of a broker without --secure; name another directory with --data", dataDir)
	}
	s := &devSecurity{dir: filepath.Join(dataDir, "security")}
	if err := s.generate(); err != nil {
		return nil, fmt.Errorf("cannot prepare the credentials in %s: %w", s.dir, err)
	}
	return s, nil
}

func (s *devSecurity) path(name string) string { return filepath.Join(s.dir, name) }

func (s *devSecurity) generate() error {
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	if _, err := s.keep(devSecretFile, []byte(peer.NewSecret().Text()+"\n")); err != nil {
		return err
	}
	password, err := s.keep(devPasswordFile, []byte(rand.Text()+"\n"))
	if err != nil {
		return err
	}
	if s.password, err = command.ReadNewPassword(strings.NewReader(string(password))); err != nil {
		return fmt.Errorf("%s: %w", devPasswordFile, err)
	}
	ca, err := s.authority()
	if err != nil {
		return err
	}
	node, err := ca.Issue(certs.Request{Subject: pkix.Name{CommonName: "moldau dev"}, Hosts: []string{remote.DevHost, "localhost", "::1"}})
	if err != nil {
		return err
	}
	return errors.Join(s.write(devCAFile, ca.Pair().Certificate), s.write(devNodeFile, node.Keystore()))
}

// authority keeps the CA's key and certificate in one file, so that they cannot differ after a crash.
func (s *devSecurity) authority() (*certs.Authority, error) {
	fresh, err := certs.NewAuthority("moldau dev CA")
	if err != nil {
		return nil, err
	}
	kept, err := s.keep(devCAKeyFile, fresh.Pair().Keystore())
	if err != nil {
		return nil, err
	}
	at := max(0, strings.Index(string(kept), "-----BEGIN CERTIFICATE"))
	ca, err := certs.LoadAuthority(certs.Pair{Key: kept[:at], Certificate: kept[at:]})
	if err != nil {
		return nil, fmt.Errorf("%s: %w; delete it to get a new CA", devCAKeyFile, err)
	}
	return ca, nil
}

// keep returns the content of a file, which it creates with initial if there is none.
func (s *devSecurity) keep(name string, initial []byte) ([]byte, error) {
	content, err := os.ReadFile(s.path(name))
	if errors.Is(err, fs.ErrNotExist) {
		return initial, s.write(name, initial)
	}
	return content, err
}

func (s *devSecurity) write(name string, content []byte) error {
	return remote.ReplacePrivateFile(s.path(name), content)
}

// protocol returns the name, which is also the protocol, of the listener for clients.
func (s *devSecurity) protocol() string {
	if s == nil {
		return string(config.Plaintext)
	}
	return string(config.SASLSSL)
}

// nodeSettings returns what secures a node.
func (s *devSecurity) nodeSettings(clustered bool) []settings.Entry {
	if s == nil {
		return nil
	}
	entries := []settings.Entry{
		devSetting("ssl.keystore.type", "PEM"), devSetting("ssl.keystore.location", s.path(devNodeFile)),
		devSetting("ssl.truststore.type", "PEM"), devSetting("ssl.truststore.location", s.path(devCAFile)),
		devSetting("sasl.enabled.mechanisms", devMechanism+",SCRAM-SHA-256"),
		devSetting("bootstrap.admin.user", devAdmin), devSetting("bootstrap.admin.password.file", s.path(devPasswordFile)),
		devSetting("authorizer.class.name", config.StandardAuthorizer), devSetting("super.users", "User:"+devAdmin),
		devSetting("http.tls.certificate.file", s.path(devNodeFile)), devSetting("http.tls.key.file", s.path(devNodeFile)),
	}
	if clustered {
		entries = append(entries, devSetting("cluster.secret.file", s.path(devSecretFile)),
			devSetting("listener.security.protocol.map", "SASL_SSL:SASL_SSL,CONTROLLER:SSL"))
	}
	return entries
}

// nodeEnviron has the nodes' login to the schema registry, which other users must not see in ps.
func (s *devSecurity) nodeEnviron() []string {
	if s == nil {
		return nil
	}
	return []string{"MOLDAU_SCHEMA_REGISTRY_BASIC_AUTH_USER_INFO=" + devAdmin + ":" + s.password}
}

// clientSettings returns those of dev's own clients, which log in as the admin.
func (s *devSecurity) clientSettings() clientsec.Settings {
	if s == nil {
		return nil
	}
	return clientsec.Settings{
		clientsec.Protocol: s.protocol(), clientsec.CAFile: s.path(devCAFile),
		clientsec.Mechanism: devMechanism, clientsec.Username: devAdmin, clientsec.Password: s.password,
	}
}

// workerSettings returns what secures the Connect worker and its REST API.
func (s *devSecurity) workerSettings() map[string]string {
	settings := s.clientSettings()
	if s != nil {
		settings["rest.authentication.enable"] = "true"
		settings["listeners.https.certificate.file"], settings["listeners.https.key.file"] = s.path(devNodeFile), s.path(devNodeFile)
	}
	return settings
}

// writeClientFiles writes the admin's settings for Java and the command line, and for librdkafka.
func (s *devSecurity) writeClientFiles(brokers string) error {
	common := fmt.Sprintf("bootstrap.servers=%s\nsecurity.protocol=%s\nsasl.mechanism=%s\n", brokers, s.protocol(), devMechanism)
	quoted := strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(s.password)
	jaas := fmt.Sprintf(`org.apache.kafka.common.security.scram.ScramLoginModule required username="%s" password="%s";`, devAdmin, quoted)
	java := fmt.Sprintf("%ssasl.jaas.config=%s\nssl.truststore.type=PEM\nssl.truststore.location=%s\n", common, propertyValue(jaas), propertyValue(s.path(devCAFile)))
	kcat := fmt.Sprintf("%ssasl.username=%s\nsasl.password=%s\nssl.ca.location=%s\n", common, devAdmin, s.password, s.path(devCAFile))
	return errors.Join(s.write(devJavaFile, []byte(java)), s.write(devKcatFile, []byte(kcat)))
}

// propertyValue escapes a value for a Java properties file, which is not read as UTF-8.
func propertyValue(value string) string {
	var b strings.Builder
	for _, unit := range utf16.Encode([]rune(value)) {
		if unit < ' ' || unit > '~' || unit == '\\' {
			fmt.Fprintf(&b, `\u%04x`, unit)
		} else {
			b.WriteByte(byte(unit))
		}
	}
	return b.String()
}

// printClients says how to connect. It names the files with the password, and never prints that.
func (s *devSecurity) printClients(w io.Writer, addrs []string) error {
	const text = `Clients need TLS and a login. The user admin may do everything; its password is in {{.Password}}

  moldau   export MOLDAU_BROKERS={{.Addr}} MOLDAU_COMMAND_CONFIG={{sh .Java}}
           echo hello | moldau put words && moldau cat words -e
           moldau user add alice && moldau acl grant alice --consumer --topic words --group readers
  kcat     kcat -F {{sh .Kcat}} -t words -C -e
  Java     var settings = new Properties(); settings.load(new FileInputStream({{quote .Java}}));
           var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
  Python   from confluent_kafka import Producer
           settings = dict(line.rstrip("\n").split("=", 1) for line in open({{quote .Kcat}}))
           p = Producer(settings); p.produce("words", "hello"); p.flush()
  Go       ca, _ := os.ReadFile({{quote .CA}})
           password, _ := os.ReadFile({{quote .Password}})
           roots := x509.NewCertPool(); roots.AppendCertsFromPEM(ca)
           client, err := kgo.NewClient(kgo.SeedBrokers({{.Seeds}}), kgo.DialTLSConfig(&tls.Config{RootCAs: roots}),
               kgo.SASL(scram.Auth{User: "admin", Pass: strings.TrimSpace(string(password))}.AsSha512Mechanism()))
`
	t := template.Must(template.New("clients").Funcs(template.FuncMap{"sh": prose.ShellWord, "quote": strconv.Quote}).Parse(text))
	return t.Execute(w, map[string]string{
		"Addr": strings.Join(addrs, ","), "Seeds": quotedList(addrs),
		"Java": s.path(devJavaFile), "Kcat": s.path(devKcatFile), "CA": s.path(devCAFile), "Password": s.path(devPasswordFile),
	})
}

package config

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/moldau/moldau/internal/base/settings"
)

// The conventions of the apache/kafka container image. Java: KafkaDockerWrapper.
const (
	// ContainerFile is where that image looks for a mounted configuration file.
	ContainerFile = "/mnt/shared/config/server.properties"

	containerDataDir = "/var/lib/kafka/data"
	kafkaEnvPrefix   = "KAFKA_"
	clusterIDEnv     = "CLUSTER_ID"
	containerDefault = "the container's default"
)

var (
	// jvmVariable matches, without the prefix, the variables that configure Kafka's JVM, its
	// logging or its start scripts.
	jvmVariable = regexp.MustCompile(`^(VERSION|HOME|DEBUG|(.+_)?OPTS|JMX_.+|(TOOLS_)?LOG4J_.+)$`)
	// underscores spells the characters that a variable's name cannot contain.
	underscores = strings.NewReplacer("___", "-", "__", "_", "_", ".")
	// clusterIDPattern is wider than a UUID, because Kafka formats a directory with any text.
	clusterIDPattern = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^[A-Za-z0-9_.+/=-]{1,64}$`)
	})
)

// NewInContainer is New for a node that stands in for the apache/kafka image. The KAFKA_* variables
// of environ take precedence over file, and the layers of over take precedence over both.
//
// Configurations written for that image have no cluster secret, so none is required (ADR 0036).
func NewInContainer(environ []string, file []settings.Entry, over ...[]settings.Entry) (*Broker, error) {
	return newInContainer(environ, isDirectory, file, over...)
}

func newInContainer(environ []string, isDir func(string) bool, file []settings.Entry, over ...[]settings.Entry) (*Broker, error) {
	l := loader{entries: make(map[string]settings.Entry), inContainer: true}
	clusterID, idErr := readClusterID(environ)
	l.add(ReadJVMOptions(environ))
	l.add(file)
	l.add(l.readKafkaEnviron(environ))
	for _, layer := range over {
		l.add(layer)
	}
	l.defaultDataDir(isDir)
	l.defaultListeners()
	l.defaultSingleNode()
	l.openSoleController()
	b, err := l.load()
	if err != nil || idErr != nil {
		return nil, errors.Join(idErr, err)
	}
	b.ClusterID = clusterID
	if err := b.checkClusterIDs(); err != nil {
		return nil, err
	}
	return b, nil
}

func isDirectory(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

func readClusterID(environ []string) (id string, err error) {
	for _, e := range environ {
		if value, ok := strings.CutPrefix(e, clusterIDEnv+"="); ok {
			id = strings.TrimSpace(value)
		}
	}
	if id != "" && !clusterIDPattern().MatchString(id) {
		return "", fmt.Errorf("environment variable %s: %q is not a cluster id; use up to 64 letters, digits, '-' and '_', or unset it to get a random id", clusterIDEnv, id)
	}
	return id, nil
}

// readKafkaEnviron turns KAFKA_LOG_DIRS=x into log.dirs=x. Kafka ignores names that it does not
// know, and working Compose files are full of them, so they are only warned of.
func (l *loader) readKafkaEnviron(environ []string) []settings.Entry {
	var entries []settings.Entry
	for _, text := range environ {
		variable, value, _ := strings.Cut(text, "=")
		name, ok := strings.CutPrefix(variable, kafkaEnvPrefix)
		if !ok || name == "" || jvmVariable.MatchString(name) || serviceVariable.MatchString(name) {
			continue
		}
		e := settings.Entry{Name: underscores.Replace(strings.ToLower(name)), Value: strings.TrimSpace(value), Where: "environment variable " + variable}
		switch {
		case e.Value == "" && (e.Name == "listeners" || e.Name == "advertised.listeners"):
			// The image treats these two as unset.
		case brokerByName[e.Name] != nil, withoutRow(e.Name), e.Name == "broker.id":
			entries = append(entries, e)
		case e.Name == "zookeeper.connect":
			// Rejected later. If it were ignored, each broker would found a cluster of its own.
			entries = append(entries, e)
		default:
			l.warnings = append(l.warnings, fmt.Sprintf("ignoring %s: %v", e.Where, unknownBroker(e.Name, brokerNames)))
		}
	}
	return entries
}

func (l *loader) hasAny(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { _, ok := l.entries[name]; return ok })
}

func (l *loader) setDefault(name, value string) {
	if !l.hasAny(name) {
		l.entries[name] = settings.Entry{Name: name, Value: value, Where: containerDefault}
	}
}

// defaultDataDir puts the data on the image's volume. Kafka's image declares that volume too, but
// writes under /tmp unless told otherwise. Those directories exist only if one is mounted there.
func (l *loader) defaultDataDir(isDir func(string) bool) {
	if l.hasAny("log.dirs", "log.dir") {
		return
	}
	for _, dir := range []string{"/tmp/kafka-logs", "/tmp/kraft-combined-logs"} {
		if isDir(dir) {
			l.setDefault("log.dirs", dir)
		}
	}
	l.setDefault("log.dirs", containerDataDir)
}

// defaultListeners listens on all interfaces at the advertised ports.
func (l *loader) defaultListeners() {
	advertised, err := parseListeners(l.list("advertised.listeners"))
	if err != nil || len(advertised) == 0 {
		return // an error is reported with the setting that has it
	}
	var listeners []string
	for _, a := range advertised {
		listeners = append(listeners, Listener{Name: a.Name, Port: a.Port}.String())
	}
	l.setDefault("listeners", strings.Join(listeners, ","))
}

// defaultSingleNode makes a container that is given no place in a cluster a single node, which
// clients reach through a published port.
func (l *loader) defaultSingleNode() {
	if l.hasAny("node.id", "broker.id", "process.roles", "controller.quorum.voters", "controller.quorum.bootstrap.servers", joinSetting) {
		return
	}
	l.setDefault("node.id", "1")
	if !l.hasAny("listeners") {
		l.setDefault("advertised.listeners", "PLAINTEXT://localhost:9092")
	}
}

// openSoleController lets brokers in other containers reach a combined node that is the only
// voter, as they can in Kafka. No other container could reach a voter on a loopback address.
func (l *loader) openSoleController() {
	voters, err := parseVoters(l.list("controller.quorum.voters"))
	if err == nil && len(voters) == 1 && !settings.IsLoopback(voters[0].Host) && checkVoters(voters) == nil {
		l.setDefault("controller.listener.enable", "true")
	}
}

func (l *loader) list(name string) []string {
	return settings.SplitList(settings.TrimTrailingComma(l.entries[name].Value))
}

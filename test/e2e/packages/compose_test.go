//go:build manual && linux

package packages

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

// service is the part of docker-compose config's output that affects a node.
type service struct {
	Environment map[string]string
	Healthcheck struct{ Test []string }
	Ports       []struct {
		Published string
		Target    int
	}
	Volumes []struct{ Type, Source, Target string }
}

type project struct {
	client
	services   map[string]service
	containers map[string]*container
}

// composeUp starts the services of a file. Its client is on the host, so it reaches only published ports.
func composeUp(t *testing.T, file string) *project {
	var config struct{ Services map[string]service }
	must(t, json.Unmarshal([]byte(output(t, "docker-compose", "-f", file, "config", "--format", "json")), &config))
	p := &project{client{t: t, routes: map[string]string{}}, config.Services, map[string]*container{}}
	hosts := map[string]string{}
	for i, name := range slices.Sorted(maps.Keys(p.services)) {
		hosts[name] = fmt.Sprintf("127.0.0.%d", 11+i)
	}
	for name, s := range p.services {
		c := newContainer(t, name, hosts[name])
		c.setHosts(hosts)
		p.configure(c, s)
		p.containers[name] = c
	}
	p.start()
	return p
}

func (p *project) configure(c *container, s service) {
	for variable, value := range s.Environment {
		c.env = append(c.env, variable+"="+value)
	}
	if len(p.services) > 1 {
		c.narrow("MOLDAU_LISTENERS", s.Environment["KAFKA_LISTENERS"])
		c.narrow("MOLDAU_HTTP_LISTENER", s.Environment["KAFKA_HTTP_LISTENER"])
	}
	for _, port := range s.Ports {
		p.seed = "localhost:" + port.Published
		p.routes[p.seed] = fmt.Sprintf("%s:%d", c.ip, port.Target)
	}
	for _, volume := range s.Volumes {
		if volume.Type == "bind" {
			c.write(volume.Target, read(c.t, volume.Source), 0o644)
		} else { // a named volume starts as the image's directory, or else belongs to root
			must(c.t, os.MkdirAll(c.root+volume.Target, 0o755))
		}
	}
}

// start starts every container, and waits for the health checks.
func (p *project) start() {
	for _, c := range p.containers {
		c.start()
	}
	for name, c := range p.containers {
		switch test := p.services[name].Healthcheck.Test; {
		case len(test) == 0:
		case test[0] == "CMD-SHELL":
			c.await("sh", "-c", test[1])
		default:
			c.await(test[1:]...)
		}
	}
}

func TestCompose(t *testing.T) {
	for _, c := range []struct {
		file      string
		brokers   int
		clusterID string
		dataDir   string
	}{
		{repository + "/deploy/compose/compose.yaml", 3, "", "/var/lib/kafka/data"},
		{"testdata/no-variables.yaml", 1, "", "/var/lib/kafka/data"},
		{"testdata/mounted-file.yaml", 1, "", "/var/lib/kafka/data/file"},
		{"testdata/single-node.yaml", 1, "c2hvcC1kZXYtY2x1c3Rlcg", "/tmp/kraft-combined-logs"},
		{"testdata/three-nodes.yaml", 3, "staging", "/var/lib/kafka/data"},
		{"testdata/one-voter-two-brokers.yaml", 2, "", "/var/lib/kafka/data"},
		{"testdata/separate-controllers.yaml", 2, "cGF5bWVudHMtY2x1c3Rlcg", "/var/lib/kafka/data"},
	} {
		t.Run(c.file[strings.LastIndex(c.file, "/")+1:], func(t *testing.T) {
			p := composeUp(t, c.file)
			if id := p.awaitBrokers(c.brokers); c.clusterID != "" && id != c.clusterID {
				t.Errorf("the cluster id is %s, want %s", id, c.clusterID)
			}
			p.write()
			p.read("before")
			for _, node := range p.containers {
				node.kill()
				node.mustExec("test", "-f", c.dataDir+"/meta.properties")
			}
			p.start()
			p.awaitBrokers(c.brokers)
			p.read("after")
		})
	}
}

func TestChangedClusterIDIsRejected(t *testing.T) {
	p := composeUp(t, "testdata/single-node.yaml")
	node := p.containers["kafka"]
	node.stop()
	node.env = append(node.env, "CLUSTER_ID=another")
	node.start()
	if status, want := node.wait(), "belongs to cluster c2hvcC1kZXYtY2x1c3Rlcg, but CLUSTER_ID is another"; status != 1 || !strings.Contains(node.log(), want) {
		t.Errorf("exit status %d, want 1 and %q", status, want)
	}
}

func TestProbesDoNothingElse(t *testing.T) {
	c := newContainer(t, "tools", "127.0.0.1")
	for args, want := range map[string]string{
		"--bootstrap-server 127.0.0.1:9092 --list":             "nothing listens",
		"--bootstrap-server 127.0.0.1:9092 --create --topic t": "only health checks",
		"--bootstrap-server 127.0.0.1:9092":                    "only health checks",
		"--list --bootstrap-server":                            "only health checks",
	} {
		if out, err := c.exec("sh", "-c", "/opt/kafka/bin/kafka-topics.sh "+args); err == nil || !strings.Contains(out, want) {
			t.Errorf("kafka-topics.sh %s: error %v and output %q, want a failure with %q", args, err, out, want)
		}
	}
}

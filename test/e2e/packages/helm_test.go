//go:build manual && linux

package packages

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/moldau/moldau/test/harness/wait"
)

const chart = repository + "/deploy/helm/moldau"

// object has the fields of Kubernetes objects that affect a node. It is decoded as JSON, whose
// field names match without regard to case.
type object struct {
	Kind     string
	Metadata struct{ Name string }
	Data     map[string]string
	Spec     struct {
		ClusterIP                string
		PublishNotReadyAddresses bool
		ServiceName              string
		Template                 json.RawMessage
	}
}

type podSpec struct {
	SecurityContext struct{ RunAsUser, FSGroup uint32 }
	Containers      []struct {
		Command                       []string
		Env                           []struct{ Name string }
		LivenessProbe, ReadinessProbe struct{ HTTPGet struct{ Path, Port string } }
		VolumeMounts                  []struct{ Name, MountPath string }
		Ports                         []struct {
			Name          string
			ContainerPort int
		}
	}
	Volumes []struct {
		Name      string
		ConfigMap struct{ Name string }
		Secret    struct {
			SecretName  string
			DefaultMode fs.FileMode
		}
	}
}

// render returns the chart's objects by KIND/NAME.
func render(t *testing.T, values string) map[string]object {
	objects := map[string]object{}
	documents := yaml.NewDecoder(strings.NewReader(output(t, "helm", "template", "moldau", chart, "--namespace", "shop", "--set", values)))
	for {
		var document any
		err := documents.Decode(&document)
		if errors.Is(err, io.EOF) {
			return objects
		}
		must(t, err)
		text, err := json.Marshal(document)
		must(t, err)
		var o object
		must(t, json.Unmarshal(text, &o))
		objects[o.Kind+"/"+o.Metadata.Name] = o
	}
}

// A release stands in for Kubernetes: it runs the pods of the chart's StatefulSet.
type release struct {
	client
	objects map[string]object
	hosts   map[string]string
	names   []string // of the pods in DNS, by ordinal
	pods    map[int]*container
}

func install(t *testing.T, values string) *release {
	r := &release{client: client{t: t, routes: map[string]string{}}, objects: render(t, values), hosts: map[string]string{}, pods: map[int]*container{}}
	name := r.objects["StatefulSet/moldau"].Spec.ServiceName
	if s := r.objects["Service/"+name].Spec; s.ClusterIP != "None" || !s.PublishNotReadyAddresses {
		t.Fatalf("the Service %s does not give names to pods that are not ready", name)
	}
	for ordinal := range 5 {
		host, ip := fmt.Sprintf("moldau-%d.%s.shop.svc.cluster.local", ordinal, name), fmt.Sprintf("127.0.0.%d", 11+ordinal)
		r.hosts[host], r.routes[host+":9092"] = ip, ip+":9092"
		r.names = append(r.names, host)
	}
	r.seed = r.names[0] + ":9092"
	return r
}

func (r *release) podSpec() podSpec {
	var template struct{ Spec podSpec }
	must(r.t, json.Unmarshal(r.objects["StatefulSet/moldau"].Spec.Template, &template))
	return template.Spec
}

// start starts pods with empty volumes, and waits for their probes.
func (r *release) start(ordinals ...int) {
	spec := r.podSpec()
	main := spec.Containers[0]
	for _, ordinal := range ordinals {
		c := newContainer(r.t, fmt.Sprint("moldau-", ordinal), r.hosts[r.names[ordinal]])
		c.user.Uid, c.user.Gid = spec.SecurityContext.RunAsUser, spec.SecurityContext.FSGroup
		c.command, c.env = main.Command, append(c.env, main.Env[0].Name+"="+c.name)
		c.setHosts(r.hosts)
		r.mount(c, spec)
		c.narrow("MOLDAU_LISTENERS", r.setting("listeners"))
		c.narrow("MOLDAU_HTTP_LISTENER", r.setting("http.listener"))
		c.start()
		r.pods[ordinal] = c
	}
	ports := map[string]int{}
	for _, port := range main.Ports {
		ports[port.Name] = port.ContainerPort
	}
	for _, ordinal := range ordinals {
		for _, probe := range []struct{ Path, Port string }{main.LivenessProbe.HTTPGet, main.ReadinessProbe.HTTPGet} {
			r.pods[ordinal].await("wget", "-qO-", fmt.Sprintf("http://localhost:%d%s", ports[probe.Port], probe.Path))
		}
	}
}

func (r *release) mount(c *container, spec podSpec) {
	paths := map[string]string{}
	for _, mount := range spec.Containers[0].VolumeMounts {
		paths[mount.Name] = mount.MountPath
	}
	if paths["data"] != r.setting("log.dirs") {
		r.t.Fatalf("the volume is at %s, and log.dirs is %s", paths["data"], r.setting("log.dirs"))
	}
	for _, volume := range spec.Volumes {
		for name, text := range r.objects["ConfigMap/"+volume.ConfigMap.Name].Data {
			c.write(paths[volume.Name]+"/"+name, text, 0o644)
		}
		for name, encoded := range r.objects["Secret/"+volume.Secret.SecretName].Data {
			text, err := base64.StdEncoding.DecodeString(encoded)
			must(r.t, err)
			c.write(paths[volume.Name]+"/"+name, string(text), volume.Secret.DefaultMode)
		}
	}
}

func (r *release) setting(name string) string {
	m := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(name) + `=(.*)$`).FindStringSubmatch(r.objects["ConfigMap/moldau"].Data["server.properties"])
	if m == nil {
		r.t.Fatalf("the chart does not set %s", name)
	}
	return m[1]
}

// moldau runs a command in the first pod, as kubectl exec does.
func (r *release) moldau(args string) string {
	r.t.Helper()
	return r.pods[0].mustExec(strings.Fields("moldau " + args + " -b localhost:9092")...)
}

func TestChartScalesUpAndDown(t *testing.T) {
	r := install(t, "replicas=3")
	if larger := render(t, "replicas=4"); string(larger["StatefulSet/moldau"].Spec.Template) != string(r.objects["StatefulSet/moldau"].Spec.Template) {
		t.Error("changing replicas changes the pod template, which restarts every pod")
	}
	r.start(0, 1, 2)
	r.awaitBrokers(3)
	r.write()

	r.start(3)
	wait.NoError(t, func() error {
		_, err := r.pods[3].exec("sh", "-c", "ls -d /var/lib/kafka/data/"+topic+"-*")
		return err
	})
	r.moldau("partition moves --wait")
	r.read("four")

	r.moldau("cluster drain 3")
	r.pods[3].stop()
	r.moldau("cluster unregister 3")
	r.moldau("cluster health")
	r.awaitBrokers(3)
	r.read("three")
}

func TestChartGrowsFromOnePod(t *testing.T) {
	r := install(t, "replicas=1,initialVoters=1")
	r.start(0)
	id := r.awaitBrokers(1)
	r.write()
	r.read("one")

	r.start(1, 2)
	r.awaitBrokers(3)
	r.moldau("quorum add 1 2")
	r.moldau("cluster replicate -r 3")

	// The founder loses its volume. With joinOnly it must return to the same cluster.
	r.objects["StatefulSet/moldau"] = render(t, "replicas=3,initialVoters=1,joinOnly=true")["StatefulSet/moldau"]
	r.pods[0].stop()
	r.start(0)
	if now := r.awaitBrokers(3); now != id {
		t.Fatalf("the first pod is in cluster %s, want %s", now, id)
	}
	r.read("three")
}

func TestChartValues(t *testing.T) {
	output(t, "helm", "lint", "--strict", chart)
	r := install(t, `expectedClusterId=shop,existingSecret=mine,config.log\.retention\.ms=604800000,config.default\.replication\.factor=2`)
	if _, generated := r.objects["Secret/moldau"]; generated || r.podSpec().Volumes[1].Secret.SecretName != "mine" {
		t.Error("existingSecret is not used")
	}
	if id := r.setting("expected.cluster.id"); id != "shop" {
		t.Errorf("expected.cluster.id is %q", id)
	}
	if retention, factor := r.setting("log.retention.ms"), r.setting("default.replication.factor"); retention != "604800000" || factor != "2" {
		t.Errorf("log.retention.ms is %s and default.replication.factor %s", retention, factor)
	}
	for values, want := range map[string]string{
		"replicas=2":            "the quorum forms only with all 3",
		"initialVoters=2":       "initialVoters",
		`config.log\.dirs=/tmp`: "the chart sets log.dirs itself",
	} {
		if out, err := exec.Command("helm", "template", chart, "--set", values).CombinedOutput(); err == nil || !strings.Contains(string(out), want) {
			t.Errorf("%s: error %v and output %q, want a failure with %q", values, err, out, want)
		}
	}
}

package applycmd

import (
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/apply/manifest"
	"github.com/moldau/moldau/internal/apply/strimzi"
)

func load(text string) error {
	_, err := apply.Load(sections, []manifest.Source{{Name: "f", Text: text}}, strimzi.NewConverter())
	return err
}

const (
	own        = "version: 1\n"
	kafkaTopic = "apiVersion: kafka.strimzi.io/v1\nkind: KafkaTopic\n"
	kafkaUser  = "apiVersion: kafka.strimzi.io/v1beta2\nkind: KafkaUser\nmetadata: {name: u}\n"
)

var badFiles = []struct{ text, want string }{
	{"# nothing\n", "f:1: the file is empty"},
	{"topics: []", "f:1: the document has no version"},
	{"version: 2", "f:1: version 2 is not supported"},
	{own + "topic: []", `f:2: unknown field "topic"`},
	{own + "topics: []\ntopics: []", `f:3: "topics" is already set on line 2`},
	{own + "topics:\n  name: a", "f:2: topics must be a list"},
	{own + "topics:\n- name: a\n  partition: 1", `f:4: unknown field "partition"`},
	{own + "topics:\n- name: a\n  partitions: 1.5", "f:4: partitions must be a whole number"},
	{own + "topics:\n- name: a\n  replicas: 65537", "f:4: replicas is out of range"},
	{own + "topics:\n- name: a\n  configs:\n    retention.ms:", "f:5: retention.ms has no value"},
	{own + "topics:\n- name: a\n  configs:\n    retention.ms: 5GB", "f:5: retention.ms=5GB"},
	{own + "topics:\n- name: a\n---\n" + own + "topics:\n- name: a", `f:7: topics: "a" is already defined at f:3`},
	{own + "topics:\n- name: заказы", "f:3: "},
	{own + "topics:\n- name: !Ref a", "f:3: YAML tags are not supported"},
	{own + "topics:\n- name: {{ .Name }}", "f:3: name must be a single value"},
	{own + "topics:\n\t- name: a", "f:3: invalid YAML: found character that cannot start any token; line 3 has a tab"},
	{own + "topics:\n- *small", "f:3: invalid YAML"},
	{own + "topics:\n- &a {<<: *a}", "f:3: the alias *a is inside"},
	{own + "configs:\n- {type: broker, name: 1, configs: {}}\n- {type: broker, name: 01, configs: {}}", `f:4: configs: "broker:1" is already defined`},
	{own + "configs:\n- {type: cluster, configs: {ssl.key.password: hunter2}}", "f:3: ssl.key.password is a secret"},
	{own + "configs:\n- {type: cluster, configs: {log.retention.ms: '${env:X}'}}", "f:3: log.retention.ms decides"},
	{own + "acls:\n- {principal: a, resource: cluster, operations: [all]}", `f:3: the principal "a" needs a type`},
	{own + "acls:\n- {principal: 'User:a', resource: topic, operations: [all]}", "f:3: a rule for a topic needs a name"},
	{own + "quotas:\n- {limits: {}}", "f:3: a quota is either"},
	{own + "quotas:\n- {user: a, limits: {request_percentage: NaN}}", "f:3: request_percentage"},
	{own + "users:\n- {name: a, password: hunter2}", "f:3: the password is a secret"},
	{kafkaTopic + "metadata: {name: a}\nspec: {configs: {}}", `f:4: unknown field "configs"`},
	{kafkaTopic + "metadata: {name: a, annotations: {strimzi.io/managed: 'false'}}", "f:3: a is paused or unmanaged"},
	{kafkaTopic + "metadata: {name: a, labels: {strimzi.io/cluster: x}}\n---\n" + kafkaTopic + "metadata: {name: b, labels: {strimzi.io/cluster: y}}", `f:7: b is for the cluster "y"`},
	{"apiVersion: kafka.strimzi.io/v1\nkind: Kafkatopic", "f:2: unknown kind"},
	{"apiVersion: kafka.jikkou.io/v1\nkind: KafkaTopic", "f:1: only Strimzi's"},
	{kafkaUser + "---\n" + kafkaUser, `f:5: the KafkaUser "u" is already defined at f:1`},
}

func TestBadFilesAreRefusedWithTheirLine(t *testing.T) {
	for _, c := range badFiles {
		if err := load(c.text); err == nil || !strings.HasPrefix(err.Error(), c.want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: got %v, want %s", c.text, err, c.want)
		}
	}
}

// FuzzLoad checks that no text makes the loader panic, and that every refusal names the file.
func FuzzLoad(f *testing.F) {
	f.Add(referenceExample(f))
	for _, c := range badFiles {
		f.Add(c.text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if err := load(text); err != nil && !strings.HasPrefix(err.Error(), "f:") {
			t.Errorf("an error without its place: %v", err)
		}
	})
}

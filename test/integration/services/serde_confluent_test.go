//go:build manual

package services

import (
	"bytes"
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/moldau/moldau/test/schemas/shoppb"
)

var (
	python = flag.String("python", "", "a Python that has confluent-kafka")
	node   = flag.String("node", "", "a Node.js that finds Confluent's packages")
)

// TestRealConfluentClients runs a program with the arguments ACTION BROKERS REGISTRY DESCRIPTORS ARGUMENT.
// "write" writes the order in ARGUMENT to each topic twice: with an id in front, and with a GUID in a
// header. "read" prints that many records, each as {"topic": ..., "order": ...}.
func TestRealConfluentClients(t *testing.T) {
	if *python == "" || *node == "" {
		t.Fatal("this test needs Confluent's clients; run test/schemas/clients/run.sh, which installs them")
	}
	for script, interpreter := range map[string]string{"client.py": *python, "client.js": *node} {
		t.Run(script, func(t *testing.T) {
			e := newExchange(t)
			e.run(interpreter, script, "write", string(must(json.Marshal(theirs))))
			if n := e.answer(2 * len(formatTopics)); n != len(formatTopics) {
				t.Errorf("%d records have a GUID in a header, want %d", n, len(formatTopics))
			}
			got := map[string][]shopOrder{}
			for line := range bytes.Lines(e.run(interpreter, script, "read", strconv.Itoa(3*len(formatTopics)))) {
				var record struct {
					Topic string
					Order shopOrder
				}
				if err := json.Unmarshal(line, &record); err != nil {
					t.Fatalf("%v in %s", err, line)
				}
				got[record.Topic] = append(got[record.Topic], record.Order)
			}
			e.check(got, theirs, theirs, ours)
		})
	}
}

func (e *exchange) run(interpreter, script, action, argument string) []byte {
	files := &descriptorpb.FileDescriptorSet{File: []*descriptorpb.FileDescriptorProto{
		protodesc.ToFileDescriptorProto(timestamppb.File_google_protobuf_timestamp_proto),
		protodesc.ToFileDescriptorProto(shoppb.File_customer_proto),
		protodesc.ToFileDescriptorProto(shoppb.File_order_proto),
	}}
	descriptors := filepath.Join(e.t.TempDir(), "shop.binpb")
	if err := os.WriteFile(descriptors, must(proto.Marshal(files)), 0o600); err != nil {
		e.t.Fatal(err)
	}
	var stderr bytes.Buffer
	cmd := exec.CommandContext(e.ctx, interpreter, clientsDir+script, action, strings.Join(e.cluster.Addrs(), ","), e.cluster.SchemaRegistryURL(), descriptors, argument)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		e.t.Fatalf("%s %s: %v\n%s", script, action, err, &stderr)
	}
	return out
}

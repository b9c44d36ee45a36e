package broker

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/storage/vfs"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// Limits of connections hold as they are altered, and those of single hosts go before that of all.
func TestConnectionLimitsAreOfNow(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		b := started(t, vfs.NewMem())
		defer stopped(t, b)
		cl := clientOf(t, b)
		defer cl.Close()
		for _, step := range []struct {
			name, value string
			served      bool
		}{
			{"max.connections.per.ip", "1", false},
			{"max.connections.per.ip.overrides", "127.0.0.1:100", true},
			{"max.connections.per.ip.overrides", "127.0.0.2:100", false},
			{"max.connections.per.ip.overrides", "localhost:100", true},
			{"max.connections", "1", false},
		} {
			alterBrokers(t, cl, step.name, step.value)
			// Host names are resolved asynchronously.
			what := fmt.Sprintf("one more connection served to be %v, with %s=%s", step.served, step.name, step.value)
			wait.Until(t, what, func() bool { return servesOneMore(t, b) == step.served })
		}
	})
}

// TestOverridesThatHaveGone: nobody is kept out who was named by a file that names nobody any more.
func TestOverridesThatHaveGone(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		disk := vfs.NewMem()
		b := started(t, disk, [2]string{"max.connections.per.ip.overrides", "127.0.0.1:100"})
		cl := clientOf(t, b)
		alterBrokers(t, cl, "max.connections.per.ip", "0")
		cl.Close()
		stopped(t, b)
		b = started(t, disk)
		defer stopped(t, b)
		if !servesOneMore(t, b) {
			t.Error("nobody can connect")
		}
	})
}

// alterBrokers sets a config of all brokers.
func alterBrokers(t *testing.T, cl *kgo.Client, name, value string) {
	t.Helper()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	r := kmsg.NewIncrementalAlterConfigsRequestResource()
	r.ResourceType = kmsg.ConfigResourceTypeBroker
	r.Configs = []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}}
	req.Resources = append(req.Resources, r)
	resp, err := req.RequestWith(t.Context(), cl)
	if err != nil || resp.Resources[0].ErrorCode != 0 {
		t.Fatalf("%+v, %v", resp, err)
	}
}

// servesOneMore reports whether a new connection gets a response, instead of being closed.
func servesOneMore(t *testing.T, b *Broker) bool {
	t.Helper()
	nc, err := sockets.Dial(t.Context(), "tcp", b.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	if _, err := nc.Write(new(kmsg.RequestFormatter).AppendRequest(nil, &kmsg.ApiVersionsRequest{}, 1)); err != nil {
		return false
	}
	_, err = nc.Read(make([]byte, 1))
	return err == nil
}

package handler

import (
	"fmt"
	"log/slog"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/synctest"
)

const (
	setOp    = kmsg.IncrementalAlterConfigOpSet
	deleteOp = kmsg.IncrementalAlterConfigOpDelete
	appendOp = kmsg.IncrementalAlterConfigOpAppend
)

// alterLoggers makes the request that does op with the loggers' levels; names and levels in turn.
func alterLoggers(node string, op kmsg.IncrementalAlterConfigOp, levels ...string) *kmsg.IncrementalAlterConfigsRequest {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Version = 1
	r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBrokerLogger, ResourceName: node}
	for i := 0; i < len(levels); i += 2 {
		r.Configs = append(r.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: levels[i], Op: op, Value: &levels[i+1]})
	}
	req.Resources = append(req.Resources, r)
	return req
}

// loggers returns what a broker describes as its loggers.
func (c *client) loggers() string {
	c.t.Helper()
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Version = 4
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBrokerLogger, ResourceName: fmt.Sprint(testNode)}}
	got := ask[*kmsg.DescribeConfigsResponse](c, req).Resources[0]
	wantCode(c.t, "describing loggers", got.ErrorCode, nil)
	text := ""
	for _, l := range got.Configs {
		text += fmt.Sprintf("%s=%s %v", l.Name, *l.Value, l.Source)
	}
	return text
}

func TestLoggersAreAlteredWhereTheyAre(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startBroker(t)
		defer b.stop()
		b.handlers.Logger = slog.New(slog.NewTextHandler(b, &slog.HandlerOptions{Level: b.handlers.LogLevel}))
		c := b.dial()
		defer c.close()
		node := fmt.Sprint(testNode)
		want := func(level string) {
			t.Helper()
			if got := c.loggers(); got != "root="+level+" DYNAMIC_BROKER_LOGGER_CONFIG" {
				t.Errorf("loggers: %s, want the root at %s", got, level)
			}
		}
		want("INFO")
		for _, level := range []string{"TRACE", "DEBUG", "INFO", "ERROR", "FATAL", "WARN"} {
			got := ask[*kmsg.IncrementalAlterConfigsResponse](c, alterLoggers(node, setOp, "root", level)).Resources
			if len(got) != 1 || got[0].ErrorCode != 0 || got[0].ErrorMessage != nil || got[0].ResourceType != kmsg.ConfigResourceTypeBrokerLogger || got[0].ResourceName != node {
				t.Errorf("%s: %+v", level, got)
			}
			want(level)
		}
		b.wantLogged("least=ERROR")
		for _, tc := range []struct {
			name string
			req  *kmsg.IncrementalAlterConfigsRequest
			want *kerr.Error
		}{
			{"another broker", alterLoggers("99", setOp, "root", "INFO"), kerr.InvalidRequest},
			{"no broker", alterLoggers("", setOp, "root", "INFO"), kerr.InvalidRequest},
			{"another logger too", alterLoggers(node, setOp, "root", "INFO", "kafka", "INFO"), kerr.InvalidConfig},
			{"twice", alterLoggers(node, setOp, "root", "INFO", "root", "DEBUG"), kerr.InvalidRequest},
			{"no level", alterLoggers(node, setOp, "root", "info"), kerr.InvalidConfig},
			{"removed", alterLoggers(node, deleteOp, "root", ""), kerr.InvalidRequest},
			{"appended", alterLoggers(node, appendOp, "root", "INFO"), kerr.InvalidRequest},
			{"nothing", alterLoggers(node, setOp), nil},
		} {
			wantCode(t, tc.name, ask[*kmsg.IncrementalAlterConfigsResponse](c, tc.req).Resources[0].ErrorCode, tc.want)
		}
		null := alterLoggers(node, setOp, "root", "")
		null.Resources[0].Configs[0].Value = nil
		wantCode(t, "null", ask[*kmsg.IncrementalAlterConfigsResponse](c, null).Resources[0].ErrorCode, kerr.InvalidRequest)
		only := alterLoggers(node, setOp, "root", "INFO")
		only.ValidateOnly = true
		wantCode(t, "validate only", ask[*kmsg.IncrementalAlterConfigsResponse](c, only).Resources[0].ErrorCode, nil)
		want("WARN")
	})
}

// TestLoggersAmongOthers: the controller decides on the rest, and on all that another node has passed on.
func TestLoggersAmongOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startBroker(t)
		defer b.stop()
		b.handlers.LocalController = b
		c, node := b.dial(), b.dialAsNode()
		defer c.close()
		defer node.close()
		req := alterLoggers(fmt.Sprint(testNode), setOp, "root", "DEBUG")
		if got := ask[*kmsg.IncrementalAlterConfigsResponse](node, req).Resources; len(got) != 1 || got[0].ResourceName != fmt.Sprint(otherNode) {
			t.Errorf("passed on: %+v", got)
		}
		if got := c.loggers(); got != "root=INFO DYNAMIC_BROKER_LOGGER_CONFIG" {
			t.Errorf("another node's client has changed them: %s", got)
		}
		topic := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t"}
		req.Resources = append([]kmsg.IncrementalAlterConfigsRequestResource{topic}, req.Resources...)
		got := ask[*kmsg.IncrementalAlterConfigsResponse](c, req).Resources
		if len(got) != 2 || got[0].ResourceType != 0 || got[1].ResourceType != kmsg.ConfigResourceTypeBrokerLogger {
			t.Errorf("with a topic: %+v", got)
		}
	})
}

package bundle

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/debugapi"
)

// nodesAtOnce bounds the parts that are in memory.
const nodesAtOnce = 16

// nodeFiles are the parts that are stored as they come. Those that cannot wait for a disk or a lock are first.
var nodeFiles = []struct {
	part debugapi.Part
	name string
}{
	{debugapi.PartLog, "log.jsonl"},
	{debugapi.PartGoroutines, "goroutines.txt"},
	{debugapi.PartHeap, "heap.pprof"},
	{debugapi.PartMetrics, "metrics.txt"},
	{debugapi.PartCPU, "cpu.pprof"},
}

// collectNodes adds a folder for each node, and returns the id of their cluster.
func (c *collector) collectNodes(ctx context.Context, seeds []string) (clusterID string) {
	s := c.surveyNodes(ctx, seeds)
	c.reportSurvey(s)
	nodes := slices.Sorted(maps.Keys(s.nodes))
	if len(c.Nodes) > 0 {
		nodes = slices.Compact(slices.Sorted(slices.Values(c.Nodes)))
		c.note("only the nodes of --nodes were collected: " + prose.Nodes(nodes))
	}
	var collecting sync.WaitGroup
	tokens := make(chan struct{}, nodesAtOnce)
	for _, node := range nodes {
		tokens <- struct{}{}
		collecting.Go(func() {
			c.collectNode(ctx, s, node)
			<-tokens
		})
	}
	collecting.Wait()
	return s.clusterID
}

// reportSurvey records what the survey shows to be missing, apart from single nodes.
func (c *collector) reportSurvey(s *survey) {
	if s.partial != nil {
		c.miss("nodes/", fmt.Errorf("there may be more nodes, which could not be listed: %w", s.partial))
	}
	for address, err := range s.failures {
		if errors.Is(err, errOtherCluster) {
			c.miss("cluster/", fmt.Errorf("the summaries may mix two clusters: %s: %w", address, err))
		}
	}
	hidden := 0
	for _, found := range s.direct {
		hidden = max(hidden, found.hiddenTopics)
	}
	if hidden > 0 || errors.Is(s.failures[c.seed], kerr.ClusterAuthorizationFailed) {
		c.miss("cluster/", errors.New("the summaries have only the topics and groups that this user may describe"))
	}
}

func (c *collector) collectNode(ctx context.Context, s *survey, node int32) {
	dir := fmt.Sprintf("nodes/%d/", node)
	address, known := s.nodes[node]
	if !known {
		c.miss(dir, fmt.Errorf("no such node is known; the nodes are %s", prose.Nodes(slices.Sorted(maps.Keys(s.nodes)))))
		return
	}
	found, err := c.reach(ctx, s, node)
	if err != nil {
		c.miss(dir, err)
		if address != "" && (errors.Is(err, debugapi.ErrUnsupported) || errors.Is(err, kerr.ClusterAuthorizationFailed)) {
			settings, err := c.describeConfigs(ctx, address, node)
			c.addJSON(dir+"config.json", redactSettings(settings), err)
		}
		return
	}
	c.addJSON(dir+"status.json", found.status, nil)
	if !found.status.RequestMetrics {
		c.note("nodes without http.listener do not measure requests, so their metrics lack those")
	}
	settings, err := c.readSettings(ctx, found.address, node)
	c.addJSON(dir+"config.json", redactSettings(settings), err)
	for _, f := range nodeFiles {
		req := debugapi.Request{Node: node, Part: f.part}
		if f.part == debugapi.PartCPU {
			if req.CPUMs = int32(c.CPUProfile.Milliseconds()); req.CPUMs == 0 {
				continue
			}
		}
		resp, err := c.ask(ctx, found.address, req)
		c.add(dir+f.name, resp.Data, err)
	}
}

func (c *collector) readSettings(ctx context.Context, address string, node int32) (settings []debugapi.Setting, _ error) {
	resp, err := c.ask(ctx, address, debugapi.Request{Node: node, Part: debugapi.PartConfig})
	if err == nil {
		err = json.Unmarshal(resp.Data, &settings)
	}
	return settings, err
}

// describeConfigs reads a broker's settings as any Kafka client can.
func (c *collector) describeConfigs(ctx context.Context, address string, node int32) ([]debugapi.Setting, error) {
	return withClient(ctx, c, address, c.steps(1), func(ctx context.Context, client *kgo.Client) (settings []debugapi.Setting, _ error) {
		configs, err := admin.DocumentConfigs(ctx, seedOf(client), admin.Resource{Kind: admin.BrokerResource, Name: fmt.Sprint(node)})
		for _, d := range configs {
			settings = append(settings, debugapi.Setting{Name: d.Name, Value: d.Value, Type: d.Type, Source: d.Source})
		}
		return settings, err
	})
}

// ask returns a part with its Data decompressed. An incomplete one comes with an error.
func (c *collector) ask(ctx context.Context, address string, req debugapi.Request) (debugapi.Response, error) {
	limit := c.steps(1) + time.Duration(req.CPUMs)*time.Millisecond
	return withClient(ctx, c, address, limit, func(ctx context.Context, client *kgo.Client) (none debugapi.Response, _ error) {
		wrapped, err := seedOf(client).Request(ctx, &slowRequest{Request: req.Wrap(), ms: req.CPUMs})
		if err != nil {
			return none, fmt.Errorf("%w; if the node is down, copy its log from its machine", err)
		}
		resp, err := debugapi.Unwrap(wrapped)
		if err != nil {
			return none, err
		}
		if resp.ErrorCode != 0 {
			return none, admin.Explain(kerr.ErrorForCode(resp.ErrorCode), resp.Message)
		}
		if resp.Data, err = unpack(resp.Data); err == nil && resp.Lacks != "" {
			err = errors.New(resp.Lacks)
		}
		return resp, err
	})
}

// slowRequest is a kmsg.TimeoutRequest, for whose response a client waits that much longer.
type slowRequest struct {
	kmsg.Request
	ms int32
}

func (r *slowRequest) Timeout() int32 { return r.ms }

func unpack(packed []byte) ([]byte, error) {
	r, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(io.LimitReader(r, debugapi.PartBytesMax+1))
	if len(data) > debugapi.PartBytesMax {
		return nil, fmt.Errorf("the node has sent more than the limit of %d MiB", debugapi.PartBytesMax>>20)
	}
	return data, err
}

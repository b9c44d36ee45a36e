package diagnostics

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/kafka/debugapi"
)

// relaysMax bounds the requests that a node passes on at once. Each takes a connection.
const relaysMax = 64

// Node is what a Service reads. Its functions are called on any goroutine.
type Node struct {
	Config   func() *config.Broker
	Status   func() debugapi.Status
	Log      *Log
	Metrics  func(io.Writer) error // nil if the node has none
	Profiles bool                  // the process may be profiled
	// Relay passes a request on to the node that it names.
	Relay func(context.Context, debugapi.Request) (debugapi.Response, error)
}

// Service produces the parts of one node. It is safe for concurrent use.
type Service struct {
	node Node
	// busy has a token for each part that is being produced. One at a time bounds the memory, and the
	// goroutines that a hung disk can hold.
	busy   map[debugapi.Part]chan struct{}
	relays chan struct{}
}

// NewService returns the service of a node.
func NewService(node Node) *Service {
	s := &Service{node: node, busy: make(map[debugapi.Part]chan struct{}), relays: make(chan struct{}, relaysMax)}
	for _, part := range []debugapi.Part{
		debugapi.PartStatus, debugapi.PartConfig, debugapi.PartLog, debugapi.PartMetrics, debugapi.PartGoroutines, debugapi.PartHeap, debugapi.PartCPU,
	} {
		s.busy[part] = make(chan struct{}, 1)
	}
	return s
}

// Collect returns a part of this node or of another. It returns when ctx ends, even if the part hangs.
func (s *Service) Collect(ctx context.Context, req debugapi.Request) (debugapi.Response, error) {
	tokens, get := s.busy[req.Part], s.produce
	if req.Node != int32(s.node.Config().NodeID) {
		tokens, get = s.relays, s.node.Relay
	}
	if tokens == nil {
		return debugapi.Response{}, fmt.Errorf("this release has no part %.40q", req.Part)
	}
	select {
	case tokens <- struct{}{}:
	case <-ctx.Done():
		return debugapi.Response{}, ctx.Err()
	}
	var resp debugapi.Response
	done := make(chan error, 1)
	go func() {
		var err error
		resp, err = get(ctx, req)
		<-tokens
		done <- err
	}()
	select {
	case err := <-done:
		return resp, err
	case <-ctx.Done():
		return debugapi.Response{}, ctx.Err()
	}
}

// produce returns what was written before an error, if anything was.
func (s *Service) produce(ctx context.Context, req debugapi.Request) (resp debugapi.Response, err error) {
	var packed bytes.Buffer
	packer := gzip.NewWriter(&packed)
	w := &boundedWriter{to: packer}
	if err := s.write(ctx, w, req); err != nil {
		if w.written == 0 {
			return resp, err
		}
		resp.Lacks = err.Error()
	}
	err = packer.Close()
	resp.Data = packed.Bytes()
	return resp, err
}

var errEmbedded = errors.New("the node is embedded in another program, whose metrics and profiles it does not report")

func (s *Service) write(ctx context.Context, w io.Writer, req debugapi.Request) error {
	switch req.Part {
	case debugapi.PartStatus:
		return json.NewEncoder(w).Encode(s.node.Status())
	case debugapi.PartConfig:
		return json.NewEncoder(w).Encode(s.node.Config().BundleSettings())
	case debugapi.PartLog:
		return s.node.Log.write(ctx, w, s.node.Config().Secrets())
	case debugapi.PartMetrics:
		if s.node.Metrics == nil {
			return errEmbedded
		}
		return s.node.Metrics(w)
	}
	if !s.node.Profiles {
		return errEmbedded
	}
	return writeProfile(ctx, w, req)
}

// boundedWriter fails beyond debugapi.PartBytesMax.
type boundedWriter struct {
	to      io.Writer
	written int
}

func (w *boundedWriter) Write(p []byte) (int, error) {
	if w.written+len(p) > debugapi.PartBytesMax {
		return 0, fmt.Errorf("it is cut off at the limit of %d MiB", debugapi.PartBytesMax>>20)
	}
	w.written += len(p)
	return w.to.Write(p)
}

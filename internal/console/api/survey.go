package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/admin"
)

const (
	// probeGrace is how much longer than the fastest broker another may take to count as up.
	probeGrace = 2 * time.Second
	// probeTimeout is how long the fastest broker may take.
	probeTimeout = 8 * time.Second
)

// A survey says which brokers responded when a request began. It is immutable.
type survey struct {
	up   []int32
	down map[int32]string // why, as a sentence that names the broker
}

// A surveyRun probes the seeds, and the brokers that the first response lists.
type surveyRun struct {
	peers   *peerSet
	results chan *probe
	probes  map[string]*probe // by address; nil until it has ended
	awaited map[string]bool   // the probes that have not ended, except of peers that were silent before
	first   *probe            // that succeeded
}

// survey probes all brokers at once. It cuts off those that stay silent, so that the request's own
// work fails at once on a hung broker, as it does on one that has exited. It fails if none responds.
func (s *peerSet) survey(ctx context.Context) (*survey, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r := &surveyRun{peers: s, results: make(chan *probe), probes: map[string]*probe{}, awaited: map[string]bool{}}
	for _, address := range s.addresses() {
		r.start(ctx, address)
	}
	began := time.Now()
	var graceOver <-chan time.Time
	for ended := 0; ended < len(r.probes) && (r.first == nil || len(r.awaited) > 0); {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-graceOver:
			for address := range r.awaited {
				s.cutOff(address)
			}
			return r.result()
		case p := <-r.results:
			ended++
			if r.note(ctx, p) {
				graceOver = time.After(probeGrace + 2*time.Since(began)) // longer on a slow machine
			}
		}
	}
	return r.result()
}

func (r *surveyRun) start(ctx context.Context, address string) {
	if _, started := r.probes[address]; started {
		return
	}
	p, silent := r.peers.probe(address)
	if r.probes[address] = nil; !silent {
		r.awaited[address] = true
	}
	go func() {
		<-p.done
		select {
		case r.results <- p:
		case <-ctx.Done():
		}
	}()
}

// note records a probe that has ended, and reports whether it is the first success.
func (r *surveyRun) note(ctx context.Context, p *probe) bool {
	r.probes[p.address] = p
	delete(r.awaited, p.address)
	if p.err != nil || r.first != nil {
		return false
	}
	r.first = p
	for _, m := range p.members {
		if !m.IsFenced {
			r.start(ctx, addressOf(m))
		}
	}
	return true
}

func (r *surveyRun) result() (*survey, error) {
	if r.first == nil {
		var cause error
		for _, address := range slices.Sorted(maps.Keys(r.probes)) {
			if cause = cmp.Or(cause, r.probes[address].err); errors.Is(r.probes[address].err, kerr.SaslAuthenticationFailed) {
				return nil, errLoginExpired
			}
		}
		return nil, statusErrorf(http.StatusServiceUnavailable, "no broker responds: %v", cause)
	}
	if err := r.checkOneCluster(); err != nil {
		return nil, err
	}
	s := &survey{down: map[int32]string{}}
	var live []string
	for _, m := range r.first.members {
		address := addressOf(m)
		switch p := r.probes[address]; {
		case m.IsFenced:
			s.down[m.NodeID] = fmt.Sprintf("broker %d is down", m.NodeID)
			continue
		case p == nil:
			s.down[m.NodeID] = fmt.Sprintf("broker %d does not respond at %s", m.NodeID, address)
		case p.err != nil:
			s.down[m.NodeID] = fmt.Sprintf("broker %d does not respond at %s (%s)", m.NodeID, address, admin.ErrorName(p.err))
		default:
			s.up = append(s.up, m.NodeID)
		}
		live = append(live, address)
	}
	r.peers.remember(live)
	return s, nil
}

// checkOneCluster fails if an address leads to another cluster, where a part of the requests would go.
func (r *surveyRun) checkOneCluster() error {
	for _, p := range r.probes {
		if p != nil && p.cluster != "" && r.first.cluster != "" && p.cluster != r.first.cluster {
			return statusErrorf(http.StatusBadGateway, "%s is in cluster %s, but %s is in cluster %s; correct the bootstrap addresses, or advertised.listeners",
				r.first.address, r.first.cluster, p.address, p.cluster)
		}
	}
	return nil
}

func addressOf(m kmsg.DescribeClusterResponseBroker) string {
	return net.JoinHostPort(m.Host, strconv.Itoa(int(m.Port)))
}

//go:build linux

package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fetchWatch reads a client's traffic to find out when each record was asked for and when it arrived.
// For a client that fetches ahead, both are long before the poll.
type fetchWatch struct {
	mu sync.Mutex
	// spans covers all responses with an attempt, which after a failover may be more than one.
	spans map[attempt]span
}

type attempt struct {
	position
	count int32
}

type span struct{ asked, received time.Time }

func newFetchWatch() *fetchWatch { return &fetchWatch{spans: map[attempt]span{}} }

// times returns the times between which a polled record was acquired.
func (w *fetchWatch) times(r *kgo.Record) (asked, received time.Time, _ error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	s, ok := w.spans[attempt{position{r.Partition, r.Offset}, r.DeliveryCount()}]
	if !ok {
		return asked, received, fmt.Errorf("no response has acquired offset %d of partition %d", r.Offset, r.Partition)
	}
	return s.asked, s.received, nil
}

func (w *fetchWatch) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: 10 * time.Second}).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return &watchedConn{Conn: conn, watch: w, fetches: map[uint32]sentFetch{}}, nil
}

// watchedConn relies on franz-go writing each request with one call. watch.mu guards its fields.
type watchedConn struct {
	net.Conn
	watch   *fetchWatch
	fetches map[uint32]sentFetch // by correlation id
	partial []byte               // of a response
}

type sentFetch struct {
	version int16
	asked   time.Time
}

// Write finds the key, the version and the correlation id after the size of a request.
func (c *watchedConn) Write(request []byte) (int, error) {
	if be := binary.BigEndian; kmsg.Key(be.Uint16(request[4:])) == kmsg.ShareFetch {
		c.watch.mu.Lock()
		c.fetches[be.Uint32(request[8:])] = sentFetch{int16(be.Uint16(request[6:])), time.Now()}
		c.watch.mu.Unlock()
	}
	return c.Conn.Write(request)
}

func (c *watchedConn) Read(p []byte) (int, error) {
	const header = 9 // the size, the correlation id, and no tagged fields
	n, err := c.Conn.Read(p)
	c.watch.mu.Lock()
	defer c.watch.mu.Unlock()
	for c.partial = append(c.partial, p[:n]...); len(c.partial) >= header; {
		size, id := 4+int(binary.BigEndian.Uint32(c.partial)), binary.BigEndian.Uint32(c.partial[4:])
		if len(c.partial) < size {
			break
		}
		if fetch, ok := c.fetches[id]; ok {
			delete(c.fetches, id)
			c.watch.noteLocked(fetch, c.partial[header:size])
		}
		c.partial = c.partial[size:]
	}
	return n, err
}

func (w *fetchWatch) noteLocked(fetch sentFetch, body []byte) {
	resp, now := kmsg.ShareFetchResponse{Version: fetch.version}, time.Now()
	if err := resp.ReadFrom(body); err != nil {
		panic(err)
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			for _, acquired := range p.AcquiredRecords {
				for offset := acquired.FirstOffset; offset <= acquired.LastOffset; offset++ {
					a := attempt{position{p.Partition, offset}, int32(acquired.DeliveryCount)}
					w.spans[a] = span{earlier(w.spans[a].asked, fetch.asked), now}
				}
			}
		}
	}
}

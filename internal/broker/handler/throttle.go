package handler

import (
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/control/quota"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// meter is the server.Meter of a client. A connection keeps it until its principal, its client id
// or the table of quotas changes.
type meter struct {
	*quota.Client
	accounts *quota.Accounts
}

func (m *meter) Worked(d time.Duration) { m.ChargeTime(d) }

func (m *meter) Delay() time.Duration {
	delay := m.ChargeTime(0)
	m.accounts.NoteThrottle(quota.Request, delay)
	return delay
}

// startMeter subjects a request to the quotas. Nodes are exempt, and so is authentication: until it
// is done, all clients of a listener are the same anonymous user.
func (h *Handlers) startMeter(x *server.Exchange, table *metadata.Quotas) {
	if _, node := x.Conn.Node(); node {
		return
	}
	identity := x.Conn.Identity()
	switch kmsg.Key(x.Key) {
	case kmsg.SASLHandshake, kmsg.SASLAuthenticate:
		return
	case kmsg.ApiVersions:
		if identity.Principal == ids.Anonymous && h.Config().Protocol(identity.Listener).SASL() {
			return
		}
	}
	m, _ := x.Conn.Meter().(*meter)
	if m == nil || !m.Matches(table, identity.Principal.Name, x.ClientID) {
		m = &meter{h.Quotas.Client(table, identity.Principal.Name, x.ClientID), h.Quotas}
	}
	x.StartMeter(m)
}

// meterOf returns nil for a request that is subject to no quotas.
func meterOf(x *server.Exchange) *meter {
	m, _ := x.Meter().(*meter)
	return m
}

// chargeProduce counts a Produce request on arrival, so that the requests that a client has
// pipelined behind it wait although this one is still being replicated. The request itself is served.
func chargeProduce(x *server.Exchange, acks int16) {
	m := meterOf(x)
	if m == nil {
		return
	}
	delay := m.Charge(quota.Produce, len(x.Body))
	m.accounts.NoteThrottle(quota.Produce, delay)
	x.Throttle(delay)
	if acks == 0 {
		x.DropMeter() // exempt from request_percentage, as in Kafka
	}
}

// fetchQuota is the quotas of one Fetch or ShareFetch request. The handler calls beginFetch before
// it reads or acquires anything, and charge with the size of its response.
type fetchQuota struct {
	meter *meter
	// throttleMillis, if positive, is the throttle time of the response, which must then have no
	// records. The connection is muted already.
	throttleMillis int32
	// maxBytes lowers the bound of the request. The first batch is returned even if it is larger.
	maxBytes int32
}

// beginFetch throttles a fetch whose client is in debt for bytes or for time. Such a fetch costs
// no request time, or a client with a small quota would be in debt again for each of them.
func beginFetch(x *server.Exchange) fetchQuota {
	m := meterOf(x)
	if m == nil {
		return fetchQuota{maxBytes: math.MaxInt32}
	}
	forBytes, maxBytes := m.FetchAllowance()
	m.accounts.NoteThrottle(quota.Fetch, forBytes)
	delay := max(forBytes, m.Delay())
	if delay > 0 {
		x.DropMeter()
		x.Throttle(delay)
	}
	return fetchQuota{m, quota.Millis(delay), maxBytes}
}

// charge counts the bytes of a response. A debt throttles the next fetch.
func (q fetchQuota) charge(bytes int) {
	if q.meter != nil && q.throttleMillis == 0 {
		q.meter.Charge(quota.Fetch, bytes)
	}
}

// throttleFetch responds to a Fetch with no partitions. An open session takes the request's changes
// and keeps its news for the next fetch. A new one is not opened: its first response has to name
// every partition.
func throttleFetch(h *Handlers, x *server.Exchange, req *kmsg.FetchRequest, throttleMillis int32) {
	if req.SessionEpoch == initialEpoch {
		req.SessionEpoch = finalEpoch
	}
	id := noSession
	s, err := h.sessions.open(h, x.Conn, req, ids.NoNode)
	if err == nil {
		id = s.id
		h.sessions.done(s)
	}
	x.RecordError(code(err))
	body := wire.AppendFetchResponse(x.Buffer(), x.Version, throttleMillis, code(err), id, 0)
	x.ReplyBody(wire.AppendFetchResponseEnd(body, x.Version, nil), nil)
}

// muteForController mutes a client's connection for the throttle time that the controller has set.
func muteForController(x *server.Exchange, resp kmsg.Response) {
	if r, ok := resp.(kmsg.ThrottleResponse); ok {
		millis, _ := r.Throttle()
		x.Throttle(time.Duration(millis) * time.Millisecond)
	}
}

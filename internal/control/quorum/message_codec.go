package quorum

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/moldau/moldau/internal/kafka/ids"
)

const messageVersion = 1

// Message types on the wire.
const (
	typeRaft          byte = 1
	typeProbe         byte = 2
	typeProbeResponse byte = 3
	typeRead          byte = 4
	typeCommit        byte = 5
)

// ErrMessage is returned for a message that cannot be decoded.
var ErrMessage = errors.New("malformed metadata quorum message")

// Append appends the message's wire encoding; see docs/develop/format/quorum.md.
func (m *Message) Append(dst []byte) ([]byte, error) {
	dst = append(dst, messageVersion)
	dst = appendText(dst, m.ClusterID)
	dst = m.From.append(dst)
	dst = binary.BigEndian.AppendUint32(dst, uint32(m.To))
	switch {
	case m.Raft != nil:
		b, err := proto.MarshalOptions{}.MarshalAppend(append(dst, typeRaft), m.Raft)
		if err != nil {
			return nil, fmt.Errorf("encoding a raft message: %w", err)
		}
		return b, nil
	case m.Probe != nil:
		dst = m.Probe.Report.append(append(dst, typeProbe))
		return binary.BigEndian.AppendUint64(dst, m.Probe.Next), nil
	case m.Read != nil:
		return appendPair(append(dst, typeRead), m.Read.Number, m.Read.Index), nil
	case m.Commit != nil:
		return appendPair(append(dst, typeCommit), m.Commit.Index, m.Commit.Term), nil
	default:
		return m.ProbeResponse.append(append(dst, typeProbeResponse)), nil
	}
}

func appendPair(dst []byte, a, b uint64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, a), b)
}

// DecodeMessage decodes a message. The result does not alias b.
func DecodeMessage(b []byte) (m Message, err error) {
	r := messageReader{b: b}
	if version := r.byte(); !r.bad && version != messageVersion {
		return Message{}, fmt.Errorf("%w: its version is %d but this release supports only version %d", ErrMessage, version, messageVersion)
	}
	m.ClusterID = r.text()
	m.From = r.identity()
	m.To = r.node()
	switch r.byte() {
	case typeRaft:
		m.Raft = new(raftpb.Message)
		if err := proto.Unmarshal(r.b, m.Raft); err != nil {
			return Message{}, fmt.Errorf("%w: %w", ErrMessage, err)
		}
		r.b = nil
	case typeProbe:
		m.Probe = &Probe{Report: r.report(), Next: r.uint64()}
	case typeProbeResponse:
		m.ProbeResponse = r.probeResponse()
	case typeRead:
		m.Read = &RemoteRead{Number: r.uint64(), Index: r.uint64()}
	case typeCommit:
		m.Commit = &Position{Index: r.uint64(), Term: r.uint64()}
	default:
		r.bad = true
	}
	if r.bad || len(r.b) > 0 {
		return Message{}, ErrMessage
	}
	return m, nil
}

func (i Identity) append(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(i.Node))
	return append(dst, i.Directory[:]...)
}

func (r *Report) append(dst []byte) []byte {
	dst = appendText(r.Identity.append(dst), r.Endpoint)
	dst = append(dst, flag(r.Formed))
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(r.FirstSeen)))
	for _, w := range r.FirstSeen {
		dst = appendText(w.Identity.append(dst), w.Endpoint)
	}
	return dst
}

func (a *ProbeResponse) append(dst []byte) []byte {
	dst = append(dst, a.Directory[:]...)
	dst = a.Report.append(dst)
	dst = append(dst, flag(a.Founded))
	dst = binary.BigEndian.AppendUint64(dst, a.RaftID)
	dst = binary.BigEndian.AppendUint64(dst, a.Applied)
	dst = binary.BigEndian.AppendUint32(dst, uint32(a.Leader))
	dst = append(dst, flag(a.Tail != nil))
	if a.Tail == nil {
		return dst
	}
	dst = binary.BigEndian.AppendUint64(dst, a.Tail.Commit)
	dst = appendBlob(dst, a.Tail.Batches)
	return appendBlob(dst, a.Tail.Snapshot)
}

func appendBlob(dst, blob []byte) []byte {
	return append(binary.BigEndian.AppendUint32(dst, uint32(len(blob))), blob...)
}

func flag(set bool) byte {
	if set {
		return 1
	}
	return 0
}

// messageReader decodes the fields of a message. After the first failure, it returns zero values.
type messageReader struct {
	b   []byte
	bad bool
}

func (r *messageReader) take(n int) []byte {
	if r.bad || n > len(r.b) {
		r.bad = true
		return nil
	}
	p := r.b[:n]
	r.b = r.b[n:]
	return p
}

func (r *messageReader) byte() byte {
	if p := r.take(1); p != nil {
		return p[0]
	}
	return 0
}

func (r *messageReader) flag() bool {
	b := r.byte()
	r.bad = r.bad || b > 1
	return b == 1
}

func (r *messageReader) uint64() uint64 {
	if p := r.take(8); p != nil {
		return binary.BigEndian.Uint64(p)
	}
	return 0
}

func (r *messageReader) uint32() uint32 {
	if p := r.take(4); p != nil {
		return binary.BigEndian.Uint32(p)
	}
	return 0
}

func (r *messageReader) count() int {
	if p := r.take(2); p != nil {
		return int(binary.BigEndian.Uint16(p))
	}
	return 0
}

func (r *messageReader) text() string { return string(r.take(r.count())) }

// blob returns a copy, because the bytes outlive the message's buffer.
func (r *messageReader) blob() []byte {
	n := r.uint32()
	if uint64(n) > uint64(len(r.b)) {
		r.bad = true
		return nil
	}
	if n == 0 {
		return nil
	}
	return slices.Clone(r.take(int(n)))
}

func (r *messageReader) node() ids.NodeID { return ids.NodeID(r.uint32()) }

func (r *messageReader) identity() Identity {
	return Identity{Node: r.node(), Directory: r.directory()}
}

func (r *messageReader) directory() (d ids.DirectoryID) {
	copy(d[:], r.take(len(d)))
	return d
}

const firstSeenBytesMin = 4 + 16 + 2 // the minimum size of a peer in Report.FirstSeen

func (r *messageReader) report() Report {
	report := Report{Identity: r.identity(), Endpoint: r.text(), Formed: r.flag()}
	count := r.count()
	if count > len(r.b)/firstSeenBytesMin {
		r.bad = true
		return report
	}
	for range count {
		report.FirstSeen = append(report.FirstSeen, Peer{Identity: r.identity(), Endpoint: r.text()})
	}
	return report
}

func (r *messageReader) probeResponse() *ProbeResponse {
	a := &ProbeResponse{Directory: r.directory(), Report: r.report(), Founded: r.flag(), RaftID: r.uint64(), Applied: r.uint64(), Leader: r.node()}
	if r.flag() {
		a.Tail = &Tail{Commit: r.uint64(), Batches: r.blob(), Snapshot: r.blob()}
	}
	return a
}

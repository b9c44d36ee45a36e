package audit

import (
	"encoding/json"
	"net/netip"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// Type is the kind of an event.
type Type string

// The kinds of events.
const (
	Authentication Type = "authentication" // a failed login
	Authorization  Type = "authorization"  // a denied operation
	Change         Type = "change"         // an administrative request
)

// Outcome is how the attempt ended.
type Outcome string

// The outcomes.
const (
	Succeeded Outcome = "succeeded"
	Failed    Outcome = "failed"
	Denied    Outcome = "denied"
	// Unknown is a change that timed out, and may still take effect.
	Unknown Outcome = "unknown"
)

// Event is one entry of the audit log. It never holds a secret.
type Event struct {
	Time    time.Time  `json:"time"` // set by Record
	Node    ids.NodeID `json:"node"` // set by Record
	Type    Type       `json:"type"`
	Outcome Outcome    `json:"outcome"`
	// Principal is the one that was claimed, and so is the peer's text, if authentication failed.
	Principal string     `json:"principal,omitempty"`
	Address   netip.Addr `json:"address,omitzero"`
	Listener  string     `json:"listener,omitempty"`
	Mechanism string     `json:"mechanism,omitempty"` // a SASL mechanism, or TLS
	API       string     `json:"api,omitempty"`
	Operation string     `json:"operation,omitempty"`
	Resource  string     `json:"resource,omitempty"` // such as "topic:orders"
	Detail    string     `json:"detail,omitempty"`   // the cause, the deciding rule, or the change
	Error     string     `json:"error,omitempty"`    // Kafka's name of the error of a change
	// Repeats is set by the Log. An event that has it stands for that many attempts that were not
	// written one by one.
	Repeats int64 `json:"repeats,omitempty"`
}

// The limits of an event's texts, in bytes.
const (
	nameBytesMax = 300 // a topic's name fits, with its type
	// DetailBytesMax is where the Detail of a change is cut. That of a rejection has nameBytesMax.
	DetailBytesMax = 4096
)

// JSON returns the event on one line.
func (e *Event) JSON() []byte {
	text, _ := json.Marshal(e) // no field can fail
	return text
}

// rejected reports whether the attempt has changed nothing. Such attempts need no rights.
func (e *Event) rejected() bool { return e.Outcome != Succeeded && e.Outcome != Unknown }

// clean bounds the texts, which peers choose.
func (e *Event) clean() {
	for _, text := range [...]*string{&e.Principal, &e.Listener, &e.Mechanism, &e.API, &e.Operation, &e.Resource, &e.Error} {
		*text = cleanText(*text, nameBytesMax)
	}
	if e.rejected() {
		e.Detail = cleanText(e.Detail, nameBytesMax)
	} else {
		e.Detail = cleanText(e.Detail, DetailBytesMax)
	}
	e.Address = e.Address.Unmap()
}

// cleanText returns a printable copy of at most limit bytes of s, with "..." if more followed. It
// is a copy because s may be a small part of a large request.
func cleanText(s string, limit int) string {
	var b strings.Builder
	b.Grow(min(len(s), limit))
	for _, r := range s {
		if !unicode.IsPrint(r) {
			r = utf8.RuneError
		}
		if b.Len()+utf8.RuneLen(r) > limit {
			b.WriteString("...")
			break
		}
		b.WriteRune(r)
	}
	return b.String()
}

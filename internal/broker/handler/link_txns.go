package handler

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/metadata"
)

// txnLink returns the link from whose source a topic's open transactions come, or "" if they are this
// cluster's own, as they still are while a reversal waits for them.
func (h *Handlers) txnLink(topic string) string {
	t, ok := h.Image().Topic(topic)
	if !ok || !t.Link.ReadOnly() || t.Link.State == metadata.LinkReversing {
		return ""
	}
	return t.Link.Link
}

// checkLinkedMarkers rejects a client's markers for a linked topic. The partition would drop them, which
// is right only for a coordinator's.
func (h *Handlers) checkLinkedMarkers(req *kmsg.WriteTxnMarkersRequest) error {
	for _, m := range req.Markers {
		for _, t := range m.Topics {
			if link := h.txnLink(t.Topic); link != "" {
				return fmt.Errorf("the transactions in topic %s are those of the source of link %q: %w", t.Topic, link, kerr.PolicyViolation)
			}
		}
	}
	return nil
}

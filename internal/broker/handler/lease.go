package handler

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/partition"
)

// lease reports whether no other broker can lead what this one leads.
func (h *Handlers) lease() partition.Lease { return h.HasValidLease }

// outOfRange returns the error of a read. Only the true leader knows that an offset does not exist.
func (h *Handlers) outOfRange(err error) error {
	if errors.Is(err, kerr.OffsetOutOfRange) {
		return errors.Join(h.lease().Check(), err)
	}
	return err
}

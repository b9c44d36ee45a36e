package handler

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/partition"
)

// lease returns the broker's lease on the partitions that it leads.
func (h *Handlers) lease() partition.Lease { return h.HasValidLease }

// outOfRange makes an OFFSET_OUT_OF_RANGE error retriable if the lease has expired: only the true
// leader knows that an offset does not exist. It returns other errors unchanged.
func (h *Handlers) outOfRange(err error) error {
	if errors.Is(err, kerr.OffsetOutOfRange) {
		return errors.Join(h.lease().Check(), err)
	}
	return err
}

package records

import (
	"context"
	"fmt"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/base/prose"
)

// A reservation is the part of budget.Memory for converting one key or value. The zero value is empty.
type reservation struct {
	hold    *budget.Hold // nil until a conversion asks for memory, which a usual one does not
	refused error
	stop    func() bool // keeps the end of a context from releasing hold
}

// reserver returns the argument for serde.Schema.Within. bytesMax is a further bound, unless it is 0.
func (r *reservation) reserver(ctx context.Context, bytesMax int64) func(int64) error {
	r.refused = nil
	return func(bytes int64) error {
		if r.hold == nil {
			r.hold = budget.Memory.Hold(ctx)
		}
		if bytesMax > 0 && bytes > bytesMax {
			r.refused = fmt.Errorf("it needs more than %s of memory, which is the limit here; moldau cat decodes larger ones", prose.Bytes(bytesMax))
		} else {
			r.refused = r.hold.Resize(ctx, bytes)
		}
		return r.refused
	}
}

// keep holds on to the memory of the result, until release or the end of ctx.
func (r *reservation) keep(ctx context.Context, result []byte) {
	if r.hold != nil {
		r.hold.Shrink(max(0, r.hold.Amount()-int64(cap(result))))
		r.stop = context.AfterFunc(ctx, r.hold.Release)
	}
}

func (r *reservation) release() {
	if r.stop != nil {
		r.stop()
	}
	if r.hold != nil {
		r.hold.Release()
	}
	*r = reservation{}
}

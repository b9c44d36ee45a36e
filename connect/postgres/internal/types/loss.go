package types

import "github.com/moldau/moldau/connect/internal/cdc"

var (
	lossOfMonths = &cdc.Loss{Reason: "the interval has months, which are no fixed number of microseconds; set interval.handling.mode=string"}
	lossOfBounds = &cdc.Loss{Reason: "the array's subscripts do not start at 1, which its field cannot say; " + cdc.AsText}
	lossOfLength = &cdc.Loss{Reason: "the field does not keep the length of this bit string; " + cdc.AsText}
)

// worse returns the error that counts: a failure before a loss, and a loss before one that was chosen.
func worse(a, b error) error {
	loss, isLoss := a.(*cdc.Loss)
	if a == nil || b != nil && isLoss && (loss.Chosen || !cdc.IsLoss(b)) {
		return b
	}
	return a
}

package cdc

// A Loss is the error of a conversion whose result is the value that Debezium writes, but is not
// the value in the table. The result is valid, so the caller may go on with it.
type Loss struct {
	Reason string
	// Chosen reports that a setting asks for this rounding. It is then a fault only in a key, where it
	// can make two rows one.
	Chosen bool
}

func (l *Loss) Error() string { return l.Reason }

// Lossy returns value, with loss as its error if lost is true.
func Lossy(value any, lost bool, loss *Loss) (any, error) {
	if lost {
		return value, loss
	}
	return value, nil
}

// IsLoss reports whether the error of a conversion is a [Loss].
func IsLoss(err error) bool {
	_, is := err.(*Loss)
	return is
}

// AsText is the way out for every value that its field cannot hold.
const AsText = "add the column to column.as.text.list"

// LossOfMicros is that of a time in one of Connect's logical types.
var LossOfMicros = &Loss{Reason: "time.precision.mode=connect drops its microseconds; choose another mode, or " + AsText, Chosen: true}

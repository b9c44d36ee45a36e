package join

import (
	"bytes"
	"encoding/binary"
	"errors"
)

// Subscription asks the task that has a foreign key to start or to stop sending its row to a left
// row. The foreign key is the key of its record.
type Subscription struct {
	LeftKey []byte
	Cancel  bool
	// Quiet asks for a quiet response. A quiet cancellation has none.
	Quiet bool
}

// Response tells a left row, whose key is that of its record, about the row that it refers to.
type Response struct {
	// ForeignKey is nil in the response to a cancellation.
	ForeignKey []byte
	// Value is nil if the foreign key has no row.
	Value []byte
	// Quiet says to emit no tombstone if the left row has no result, and had none.
	Quiet bool
}

// A message starts with a byte of flags, whose other bits are the format version, 0.
const (
	flagQuiet = 1 << iota
	flagCancel
	flagValue
)

var (
	errBadSubscription = errors.New("it is not a subscription of a foreign-key join in a known format")
	errBadResponse     = errors.New("it is not a response of a foreign-key join in a known format")
)

func flagIf(set bool, flag byte) byte {
	if set {
		return flag
	}
	return 0
}

// SubscriptionSerde writes the flags and then the left key.
type SubscriptionSerde struct{}

// Encode implements operator.Serde.
func (SubscriptionSerde) Encode(dst []byte, s Subscription) ([]byte, error) {
	dst = append(dst, flagIf(s.Quiet, flagQuiet)|flagIf(s.Cancel, flagCancel))
	return append(dst, s.LeftKey...), nil
}

// Decode implements operator.Serde.
func (SubscriptionSerde) Decode(data []byte) (Subscription, error) {
	if len(data) == 0 || data[0]&^(flagQuiet|flagCancel) != 0 {
		return Subscription{}, errBadSubscription
	}
	return Subscription{LeftKey: bytes.Clone(data[1:]), Cancel: data[0]&flagCancel != 0, Quiet: data[0]&flagQuiet != 0}, nil
}

// ResponseSerde writes the flags, the foreign key behind its length as a big-endian uint32, and
// then the value.
type ResponseSerde struct{}

// Encode implements operator.Serde.
func (ResponseSerde) Encode(dst []byte, r Response) ([]byte, error) {
	dst = append(dst, flagIf(r.Quiet, flagQuiet)|flagIf(r.ForeignKey == nil, flagCancel)|flagIf(r.Value != nil, flagValue))
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(r.ForeignKey)))
	return append(append(dst, r.ForeignKey...), r.Value...), nil
}

// Decode implements operator.Serde.
func (ResponseSerde) Decode(data []byte) (Response, error) {
	if len(data) < 5 || data[0]&^(flagQuiet|flagCancel|flagValue) != 0 {
		return Response{}, errBadResponse
	}
	flags, length, rest := data[0], binary.BigEndian.Uint32(data[1:]), bytes.Clone(data[5:])
	if uint64(length) > uint64(len(rest)) {
		return Response{}, errBadResponse
	}
	r := Response{Quiet: flags&flagQuiet != 0}
	if flags&flagCancel == 0 {
		r.ForeignKey = rest[:length]
	}
	if flags&flagValue != 0 {
		r.Value = rest[length:]
	}
	return r, nil
}

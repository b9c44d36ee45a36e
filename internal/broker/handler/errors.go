package handler

import (
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// code returns the Kafka error code of err: 0 for nil, UNKNOWN_SERVER_ERROR (-1) where
// err wraps none.
func code(err error) int16 {
	if err == nil {
		return 0
	}
	var k *kerr.Error
	if errors.As(err, &k) {
		return k.Code
	}
	return kerr.UnknownServerError.Code
}

// told is how many bytes of what is wrong an answer has in words.
type told int

// tell returns err in words, or null from toldBytesMax on. What a Kafka error that it wraps says in general is left out: the client has its code.
func (t *told) tell(err error) *string {
	if *t > toldBytesMax {
		return nil
	}
	message := err.Error()
	if k := (*kerr.Error)(nil); errors.As(err, &k) {
		message = strings.TrimSuffix(message, ": "+k.Error())
	}
	words := fit(&message)
	*t += told(len(*words))
	return words
}

// wordsBytesMax bounds a text, which may quote what was asked for: it has to fit a string of the protocol.
const wordsBytesMax = 8 << 10

// fit shortens a text that is too long. nil stays nil.
func fit(text *string) *string {
	if text == nil || len(*text) <= wordsBytesMax {
		return text
	}
	short := strings.ToValidUTF8((*text)[:wordsBytesMax], "") + "..."
	return &short
}

// message returns err in words, for a response that has one error.
func message(err error) *string { return new(told).tell(err) }

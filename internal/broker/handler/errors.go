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

// errorMessageBudget is how many bytes of what is wrong an answer has in words.
type errorMessageBudget int

// message returns err in words, or null from errorMessagesBytesMax on. What a Kafka error that it wraps says in general is left out: the client has its code.
func (t *errorMessageBudget) message(err error) *string {
	if *t > errorMessagesBytesMax {
		return nil
	}
	message := err.Error()
	if k := (*kerr.Error)(nil); errors.As(err, &k) {
		message = strings.TrimSuffix(message, ": "+k.Error())
	}
	messages := truncateMessage(&message)
	*t += errorMessageBudget(len(*messages))
	return messages
}

// errorMessageBytesMax bounds a text, which may quote what was asked for: it has to fit a string of the protocol.
const errorMessageBytesMax = 8 << 10

// truncateMessage shortens a text that is too long. nil stays nil.
func truncateMessage(text *string) *string {
	if text == nil || len(*text) <= errorMessageBytesMax {
		return text
	}
	short := strings.ToValidUTF8((*text)[:errorMessageBytesMax], "") + "..."
	return &short
}

// message returns err in words, for a response that has one error.
func message(err error) *string { return new(errorMessageBudget).message(err) }

package handler

import (
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// code returns the Kafka error code of err: 0 for nil, and UNKNOWN_SERVER_ERROR (-1) if err wraps
// no Kafka error.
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

// errorMessageBudget counts the bytes of error messages in one response.
type errorMessageBudget int

// message returns the text of err, or nil once the response has errorMessagesBytesMax of them. It
// omits the generic description of a wrapped Kafka error, since the client gets the code.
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

// errorMessageBytesMax bounds one message. A message may quote the request, and must fit in a
// protocol string.
const errorMessageBytesMax = 8 << 10

// truncateMessage shortens a message that is too long. It returns nil for nil.
func truncateMessage(text *string) *string {
	if text == nil || len(*text) <= errorMessageBytesMax {
		return text
	}
	short := strings.ToValidUTF8((*text)[:errorMessageBytesMax], "") + "..."
	return &short
}

// message returns the text of err, for a response that has only one error.
func message(err error) *string { return new(errorMessageBudget).message(err) }

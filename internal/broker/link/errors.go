package link

import (
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/control/controller"
)

// invalid returns the error for a command that cannot succeed as it is.
func invalid(format string, args ...any) error {
	return fmt.Errorf("%w: %w", fmt.Errorf(format, args...), kerr.InvalidRequest)
}

// refused returns the error for a command that the state of the link does not allow.
func refused(format string, args ...any) error {
	return fmt.Errorf("%w: %w", fmt.Errorf(format, args...), kerr.PolicyViolation)
}

// causeOf returns the text of an error for an operator, without the description of its Kafka code.
func causeOf(err error) string {
	text := strings.TrimPrefix(err.Error(), controller.ErrRemoteRejected.Error()+": ")
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		text = strings.TrimSuffix(text, ": "+code.Error())
	}
	return text
}

// codeOf returns the Kafka code of a command's error.
func codeOf(err error) int16 {
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		return code.Code
	}
	return kerr.UnknownServerError.Code
}

package apply

import (
	"context"
	"errors"
)

// A Call sends a request with body as JSON, and decodes the response into result. Both can be nil.
type Call func(ctx context.Context, method, path string, body, result any) error

// HasStatus reports whether the error of a Call is a response with an HTTP status.
func HasStatus(err error, status int) bool {
	var response interface{ HTTPStatus() int }
	return errors.As(err, &response) && response.HTTPStatus() == status
}

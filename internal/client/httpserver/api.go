package httpserver

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/moldau/moldau/internal/base/budget"
)

// Error is the body of every error response. It has the shape that clients of Kafka Connect and
// of schema registries parse. Handlers of NewAPI return it to choose the status.
type Error struct {
	Code    int    `json:"error_code"`
	Message string `json:"message"`
}

func (e *Error) Error() string { return e.Message }

// GetStatus implements huma.StatusError.
func (e *Error) GetStatus() int { return e.Code }

// LimitError returns the response to an error that wraps a *budget.Error, and nil for any other.
func LimitError(err error) *Error {
	switch refusal, ok := errors.AsType[*budget.Error](err); {
	case !ok:
		return nil
	case refusal.Busy:
		return &Error{Code: http.StatusTooManyRequests, Message: err.Error()}
	}
	return &Error{Code: http.StatusRequestEntityTooLarge, Message: err.Error()}
}

// causesMax bounds the causes in a message. A body can have one for every other byte.
const causesMax = 10

// huma builds the errors of its own checks through this variable, which is global to the process.
func init() {
	huma.NewError = func(status int, message string, causes ...error) huma.StatusError {
		if message == "cannot read request body" { // huma says 500, but the client has broken off
			status = http.StatusBadRequest
		}
		parts := []string{message}
		for _, cause := range causes[:min(len(causes), causesMax)] {
			// A detail's own text quotes the value, which can be a whole body with its secrets.
			if detail, ok := cause.(*huma.ErrorDetail); ok {
				parts = append(parts, detail.Message+" in "+detail.Location)
			} else if cause != nil {
				parts = append(parts, cause.Error())
			}
		}
		if more := len(causes) - causesMax; more > 0 {
			parts = append(parts, fmt.Sprintf("and %d more", more))
		}
		return &Error{Code: status, Message: strings.Join(parts, ": ")}
	}
}

// WriteError responds with an Error.
func WriteError(w http.ResponseWriter, status int, message string) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(Error{Code: status, Message: message}) // fails only if the client has gone
}

// NewAPI returns a huma API whose operations are routes of mux, with the configuration of APIConfig.
func NewAPI(mux *http.ServeMux, title, version string) huma.API {
	return humago.New(mux, APIConfig(title, version))
}

// APIConfig puts the OpenAPI document at /openapi.json. Responses contain only the handler's fields.
// There is no documentation page, because huma's loads scripts from other hosts.
func APIConfig(title, version string) huma.Config {
	cfg := huma.DefaultConfig(title, version)
	cfg.CreateHooks = nil
	cfg.DocsPath, cfg.SchemasPath = "", ""
	return cfg
}

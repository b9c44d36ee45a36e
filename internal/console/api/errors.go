package api

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/client/httpserver"
)

var (
	errReadOnly     = statusErrorf(http.StatusForbidden, "this console is read-only")
	errLoginExpired = statusErrorf(http.StatusUnauthorized, "the brokers no longer accept the credentials; log in again")
)

// statusErrorf returns an error that chooses the status of the response.
func statusErrorf(status int, format string, args ...any) error {
	return &httpserver.Error{Code: status, Message: fmt.Sprintf(format, args...)}
}

// toStatusError gives an error the status that its cause calls for.
func toStatusError(err error) *httpserver.Error {
	if chosen, ok := errors.AsType[*httpserver.Error](err); ok {
		return chosen
	}
	if refusal := httpserver.LimitError(err); refusal != nil {
		return refusal
	}
	if _, noUser := errors.AsType[*admin.UnknownUserError](err); noUser || admin.IsUnknownGroup(err) || errors.Is(err, admin.ErrNotQueue) {
		return &httpserver.Error{Code: http.StatusNotFound, Message: err.Error()}
	}
	if kafka, ok := errors.AsType[*kerr.Error](err); ok {
		return &httpserver.Error{Code: statusOf(kafka), Message: err.Error()}
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return &httpserver.Error{Code: http.StatusGatewayTimeout, Message: "the cluster did not respond in time: " + err.Error()}
	}
	return &httpserver.Error{Code: http.StatusServiceUnavailable, Message: err.Error()}
}

func statusOf(err *kerr.Error) int {
	switch err {
	case kerr.SaslAuthenticationFailed:
		return http.StatusUnauthorized
	case kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed, kerr.TransactionalIDAuthorizationFailed:
		return http.StatusForbidden
	case kerr.UnknownTopicOrPartition, kerr.UnknownTopicID, kerr.GroupIDNotFound, kerr.TransactionalIDNotFound, kerr.ResourceNotFound:
		return http.StatusNotFound
	case kerr.TopicAlreadyExists, kerr.NonEmptyGroup, kerr.UnknownMemberID, kerr.GroupSubscribedToTopic, kerr.ReassignmentInProgress,
		kerr.SecurityDisabled, kerr.TopicDeletionDisabled:
		return http.StatusConflict
	case kerr.MessageTooLarge, kerr.RecordListTooLarge:
		return http.StatusRequestEntityTooLarge
	case kerr.ThrottlingQuotaExceeded:
		return http.StatusTooManyRequests
	case kerr.UnknownServerError:
		return http.StatusBadGateway
	}
	if err.Retriable {
		return http.StatusServiceUnavailable
	}
	return http.StatusUnprocessableEntity
}

// writeStatusError responds with an error outside of huma.
func writeStatusError(w http.ResponseWriter, err error) {
	chosen := toStatusError(err)
	httpserver.WriteError(w, chosen.Code, chosen.Message)
}

// checkLengths rejects a string that is too long for Kafka's protocol. A broker would close the connection.
func checkLengths(what string, texts ...string) error {
	for _, text := range texts {
		if len(text) > math.MaxInt16 {
			return statusErrorf(http.StatusUnprocessableEntity, "%.300s has %d bytes; Kafka allows at most %d", what, len(text), math.MaxInt16)
		}
	}
	return nil
}

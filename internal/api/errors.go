package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/httpserver"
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
	case kerr.TopicAlreadyExists, kerr.NonEmptyGroup, kerr.SecurityDisabled:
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

// firstError returns the first of joined errors, which for a list of brokers are much alike.
func firstError(err error) error {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		return joined.Unwrap()[0]
	}
	return err
}

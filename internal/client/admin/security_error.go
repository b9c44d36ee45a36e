package admin

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
)

// securityError explains why a request about users, ACLs or quotas failed. right is the operation
// on the cluster that it needs, and message is the broker's own, if any.
func securityError(doing, right string, err error, message string) error {
	switch {
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		return explainf(err, "%s: not authorized (%s); connect as a super user, or as one who has %s on the cluster", doing, ErrorName(err), right)
	case errors.Is(err, kerr.SecurityDisabled):
		return explainf(err, "%s: the cluster has no authorizer, so every client may do everything (%s); set authorizer.class.name on all nodes", doing, ErrorName(err))
	case message != "":
		return explainf(err, "%s: %s (%s)", doing, message, ErrorName(err))
	}
	return fmt.Errorf("%s: %w", doing, err)
}

// securityResponseError is securityError for an error code. It returns nil for 0.
func securityResponseError(doing, right string, code int16, message *string) error {
	if code == 0 {
		return nil
	}
	if message == nil {
		message = new("")
	}
	return securityError(doing, right, kerr.ErrorForCode(code), *message)
}

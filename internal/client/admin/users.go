package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// ScramMechanisms are the mechanisms for which a cluster stores passwords.
var ScramMechanisms = []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512}

// ScramIterations is the default number of iterations of a password's hash.
const ScramIterations = 8192

// User is a SCRAM user. Users of other mechanisms are not stored in the cluster.
type User struct {
	Name        string       `json:"name"`
	Credentials []Credential `json:"credentials"`
}

// Credential describes the stored password of one mechanism.
type Credential struct {
	Mechanism  string `json:"mechanism"`
	Iterations int32  `json:"iterations"`

	id kadm.ScramMechanism
}

// NewCredential describes a password that is to be stored.
func NewCredential(mechanism kadm.ScramMechanism, iterations int32) Credential {
	return Credential{mechanism.String(), iterations, mechanism}
}

// UnknownUserError is the error of a user that has no stored password.
type UnknownUserError struct{ User string }

func (e *UnknownUserError) Error() string {
	return fmt.Sprintf("user %q does not exist; list users with moldau user ls, or create it with moldau user add", e.User)
}

// ListUsers returns the users with the given names that exist, or all users, sorted by name.
func ListUsers(ctx context.Context, client *kgo.Client, names ...string) ([]User, error) {
	described, err := kadm.NewClient(client).DescribeUserSCRAMs(ctx, names...)
	if err != nil {
		return nil, securityError("listing users", "Describe", err, "")
	}
	users := []User{}
	for _, d := range described.Sorted() {
		if errors.Is(d.Err, kerr.ResourceNotFound) {
			continue
		} else if d.Err != nil {
			return nil, securityError(fmt.Sprintf("describing user %q", d.User), "Describe", d.Err, d.ErrMessage)
		}
		u := User{Name: d.User}
		for _, c := range d.CredInfos {
			u.Credentials = append(u.Credentials, NewCredential(c.Mechanism, c.Iterations))
		}
		slices.SortFunc(u.Credentials, func(a, b Credential) int { return int(a.id - b.id) })
		users = append(users, u)
	}
	return users, nil
}

// FindUser returns one user, or an *UnknownUserError.
func FindUser(ctx context.Context, client *kgo.Client, name string) (User, error) {
	users, err := ListUsers(ctx, client, name)
	if err != nil {
		return User{}, err
	} else if len(users) == 0 {
		return User{}, &UnknownUserError{name}
	}
	return users[0], nil
}

// SetPassword stores a password for each credential of u. Only salted hashes are sent. It takes one
// request for each, because a request may name a user only once.
func SetPassword(ctx context.Context, client *kgo.Client, u User, password string) error {
	for i, c := range u.Credentials {
		upsert := []kadm.UpsertSCRAM{{User: u.Name, Mechanism: c.id, Iterations: c.Iterations, Password: password}}
		doing := fmt.Sprintf("setting the %s password of user %q", c.Mechanism, u.Name)
		if i > 0 {
			doing += ", after that of " + u.Credentials[i-1].Mechanism + " was set"
		}
		if err := alterUser(ctx, client, doing, nil, upsert); err != nil {
			return err
		}
	}
	return nil
}

// DeleteUser deletes each credential of u. Its ACLs and quotas remain.
func DeleteUser(ctx context.Context, client *kgo.Client, u User) error {
	for _, c := range u.Credentials {
		doing := fmt.Sprintf("deleting the %s password of user %q", c.Mechanism, u.Name)
		if err := alterUser(ctx, client, doing, []kadm.DeleteSCRAM{{User: u.Name, Mechanism: c.id}}, nil); err != nil {
			return err
		}
	}
	return nil
}

func alterUser(ctx context.Context, client *kgo.Client, doing string, del []kadm.DeleteSCRAM, upsert []kadm.UpsertSCRAM) error {
	results, err := kadm.NewClient(client).AlterUserSCRAMs(ctx, del, upsert)
	if err != nil {
		return securityError(doing, "Alter", err, "")
	}
	for _, r := range results {
		if r.Err != nil {
			return securityError(doing, "Alter", r.Err, r.ErrMessage)
		}
	}
	return nil
}

package kafkakinds

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sync/errgroup"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/apply/manifest"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/security/clientsec"
)

const (
	usersSection    = "users"
	mustBeReference = "is a secret, so it must be a reference: ${env:NAME}, ${file:PATH:KEY} or ${directory:PATH:FILE}"
	iterationsMax   = 16384 // Kafka's
	loginsAtOnce    = 4
)

// Users is the section users.
var Users = apply.Kind[User]{
	Name:    usersSection,
	Doc:     "Users who log in by SCRAM.",
	Prepare: (*User).prepare,
	Read:    readUsers,
}

// A User is an element of Users.
type User struct {
	manifest.Position
	Name       string   `yaml:"name" doc:"The user's name, without User:."`
	Password   string   `yaml:"password,omitempty" doc:"A reference such as ${env:NAME}. Without it the user must exist, and keeps the password."`
	Mechanisms []string `yaml:"mechanisms,omitempty" enum:"SCRAM-SHA-256,SCRAM-SHA-512" doc:"With a password, the default is both."`
	Iterations int32    `yaml:"iterations,omitempty" min:"4096" doc:"Of the password's hash, up to 16384. The default for a new password is 8192."`

	// Completes is set by a converter, in place of all other fields. It says that the files have every
	// password, rule and quota of the users with these names.
	Completes []string
}

// ID implements apply.Resource.
func (u User) ID() string { return u.Name }

func (u *User) prepare() error {
	_, hasPassword := u.Field("password")
	switch {
	case u.Completes != nil:
	case u.Name == "":
		return u.Of("name").Errorf("the user's name is empty")
	case hasPassword && !apply.IsReference(u.Password):
		return u.Of("password").Errorf("the password %s", mustBeReference)
	case u.Iterations > iterationsMax:
		return u.Of("iterations").Errorf("iterations must be %d or less", iterationsMax)
	case len(u.Mechanisms) == 0 && u.Password != "":
		u.Mechanisms = []string{clientsec.Scram256, clientsec.Scram512}
	}
	slices.Sort(u.Mechanisms)
	u.Mechanisms = slices.Compact(u.Mechanisms)
	return nil
}

// A verdict is what a login has shown about a password.
type verdict int

const (
	untried verdict = iota // the listener does not offer the mechanism
	accepted
	rejected
)

// A liveUser is a user with the verdicts on the wanted password, by mechanism.
type liveUser struct {
	admin.User
	verdicts map[string]verdict
}

func (u liveUser) mechanisms() (names []string) {
	for _, c := range u.Credentials {
		names = append(names, c.Mechanism)
	}
	return names
}

func (u liveUser) iterations() (distinct []int32) {
	for _, c := range u.Credentials {
		distinct = append(distinct, c.Iterations)
	}
	return slices.Compact(distinct)
}

type userState struct {
	c         *apply.Cluster
	users     map[string]liveUser
	policy    acl.Policy
	leftovers map[string][]leftover // read only for User.Completes
}

func readUsers(ctx context.Context, c *apply.Cluster, wanted []User) (apply.State[User], error) {
	s := &userState{c: c, users: make(map[string]liveUser)}
	users, err := admin.ListUsers(ctx, c.Client)
	if err != nil {
		return nil, err
	}
	for _, u := range users {
		s.users[u.Name] = liveUser{User: u, verdicts: make(map[string]verdict)}
	}
	if s.policy, err = readPolicy(ctx, c); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(wanted, func(u User) bool { return u.Completes != nil }) {
		if s.leftovers, err = s.readLeftovers(ctx); err != nil {
			return nil, err
		}
	}
	if c.KeepSecrets || c.LogIn == nil {
		return s, nil
	}
	return s, s.tryPasswords(ctx, wanted)
}

// tryPasswords logs in as each user: a cluster reveals neither a password nor its hash.
func (s *userState) tryPasswords(ctx context.Context, wanted []User) error {
	logins, ctx := errgroup.WithContext(ctx)
	logins.SetLimit(loginsAtOnce)
	for _, u := range wanted {
		if password, err := s.c.Secrets.Resolve(u.Password); err == nil && password != "" { // Plan reports an error
			logins.Go(func() error { return s.tryPassword(ctx, u, password) })
		}
	}
	return logins.Wait()
}

func (s *userState) tryPassword(ctx context.Context, u User, password string) error {
	live := s.users[u.Name]
	for _, mechanism := range live.mechanisms() {
		if !slices.Contains(u.Mechanisms, mechanism) {
			continue
		}
		switch err := s.c.LogIn(ctx, mechanism, u.Name, password); {
		case err == nil:
			live.verdicts[mechanism] = accepted
		case errors.Is(err, kerr.SaslAuthenticationFailed):
			live.verdicts[mechanism] = rejected
		case !errors.Is(err, kerr.UnsupportedSaslMechanism):
			return u.Errorf("logging in as %q to compare the password: %w; --keep-secrets skips that", u.Name, err)
		}
	}
	return nil
}

func (s *userState) Export(r *apply.Reporter) (users []User) {
	for _, name := range slices.Sorted(maps.Keys(s.users)) {
		if !r.InScope(name) {
			continue
		}
		live := s.users[name]
		u := User{Name: name, Password: apply.SecretReference("user", name, "password"), Mechanisms: live.mechanisms()}
		if iterations := live.iterations(); len(iterations) == 1 && iterations[0] != admin.ScramIterations {
			u.Iterations = iterations[0]
		}
		users = append(users, u)
	}
	return users
}

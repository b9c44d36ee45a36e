package oracle

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// saslWithoutSASL sends the SASL requests to a listener that has no SASL.
func (s *suite) saslWithoutSASL() {
	each(17, func(v int16) {
		s.good(v, "PLAIN", &kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"})
		s.bad(v, "no mechanism", &kmsg.SASLHandshakeRequest{})
	})
	each(36, func(v int16) {
		s.good(v, "a token", &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00a\x00b")})
		s.bad(v, "no token", &kmsg.SASLAuthenticateRequest{})
	})
}

type (
	scramUpsertion = kmsg.AlterUserSCRAMCredentialsRequestUpsertion
	scramDeletion  = kmsg.AlterUserSCRAMCredentialsRequestDeletion
)

// scramUsers creates a user, and deletes it again so that the next run finds none.
func (s *suite) scramUsers() {
	user := s.topic("user")
	upsert := func(name string, mechanism int8, iterations int32) scramUpsertion {
		return scramUpsertion{Name: name, Mechanism: mechanism, Iterations: iterations, Salt: []byte("salt"), SaltedPassword: make([]byte, 32*int(mechanism))}
	}
	alter := func(deletions []scramDeletion, upsertions ...scramUpsertion) kmsg.Request {
		return &kmsg.AlterUserSCRAMCredentialsRequest{Deletions: deletions, Upsertions: upsertions}
	}
	deletion := []scramDeletion{{Name: user, Mechanism: 1}}
	s.good(0, "no users", describeUsers())
	s.good(0, "nothing", alter(nil))
	s.bad(0, "delete an unknown user", alter(deletion))
	s.bad(0, "no name", alter(nil, upsert("", 1, 4096)))
	s.bad(0, "an unknown mechanism", alter(nil, upsert(user, 3, 4096)))
	s.bad(0, "too few iterations", alter(nil, upsert(user, 1, 4095)))
	s.bad(0, "too many iterations", alter(nil, upsert(user, 2, 16385)))
	s.bad(0, "both mechanisms", alter(nil, upsert(user, 1, 4096), upsert(user, 2, 4096)))
	s.good(0, "a user", alter(nil, upsert(user, 1, 16384)))
	s.awaitUsers(1)
	s.good(0, "all users", describeUsers())
	s.good(0, "a user", describeUsers(user))
	s.bad(0, "a user twice", describeUsers(user, user))
	s.bad(0, "an unknown user", describeUsers(s.topic("nobody")))
	s.bad(0, "delete and set", alter(deletion, upsert(user, 2, 4096)))
	s.bad(0, "delete the other mechanism", alter([]scramDeletion{{Name: user, Mechanism: 2}}))
	s.good(0, "delete", alter(deletion))
	s.awaitUsers(0)
}

func describeUsers(names ...string) kmsg.Request {
	req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	for _, name := range names {
		req.Users = append(req.Users, kmsg.DescribeUserSCRAMCredentialsRequestUser{Name: name})
	}
	return req
}

func (s *suite) awaitUsers(n int) {
	s.t.Helper()
	for deadline := time.Now().Add(answerTimeout); len(s.quiet(describeUsers()).(*kmsg.DescribeUserSCRAMCredentialsResponse).Results) != n; {
		if time.Now().After(deadline) {
			s.t.Fatalf("the broker does not have %d users", n)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

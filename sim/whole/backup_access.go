package whole

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/moldau/moldau/internal/storage/bucket"
)

// A user has a password, and may only describe eventsTopic.
type user struct {
	name  string
	sent  time.Time
	acked time.Time // zero unless both the password and the ACL were
	// gone is set if the restore of this site has left it out.
	gone bool
}

func (u *user) password() string { return "password of " + u.name }

func (s *site) addUsers(ctx context.Context, rng *rand.Rand) (err error) {
	cl := s.client(s.operator)
	defer closeWith(ctx, cl)()
	for ; err == nil; err = cmp.Or(err, ctx.Err()) {
		err = s.addUser(ctx, kadm.NewClient(cl))
		sleep(ctx, between(rng, 0, 6*time.Second))
	}
	return err
}

func (s *site) addUser(ctx context.Context, adm *kadm.Client) error {
	u := &user{sent: time.Now()}
	s.journal.update(func() {
		u.name = fmt.Sprint("user-", len(s.journal.users))
		s.journal.users = append(s.journal.users, u)
	})
	upsert := kadm.UpsertSCRAM{User: u.name, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: u.password()}
	altered, err := adm.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{upsert})
	if err := cmp.Or(err, altered.Error()); err != nil {
		return err
	}
	created, err := adm.CreateACLs(ctx, kadm.NewACLs().Allow("User:"+u.name).Topics(eventsTopic.name).
		ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpDescribe))
	if err != nil {
		return err
	}
	if created[0].Err != nil {
		return created[0].Err
	}
	s.journal.update(func() { u.acked = time.Now() })
	return nil
}

// checkUsers requires a restored site to have the users of its point, and no later one. It returns the
// users that the site inherits.
func (s *site) checkUsers(history *journal, point bucket.PointID) (inherited []*user, err error) {
	for _, old := range history.users {
		u := &user{name: old.name, gone: old.gone || history.follows(old.sent, point)}
		promised := !old.acked.IsZero() && old.acked.Before(time.UnixMilli(point.TimeMs))
		if promised {
			u.acked = old.acked
		}
		inherited = append(inherited, u)
		switch {
		case promised:
			err = s.checkRights(u)
			s.coverage.count(coveredLogins)
		case u.gone:
			err = s.checkRefused(u)
			s.coverage.count(coveredRefusals)
		}
		if err != nil {
			return nil, err
		}
	}
	return inherited, nil
}

func (s *site) checkRights(u *user) error {
	topics, err := s.describeAs(u)
	switch {
	case err != nil:
		return fmt.Errorf("lost user: %s cannot log in: %w", u.name, err)
	case topics[eventsTopic.name] != nil:
		return fmt.Errorf("lost ACL: %s cannot describe %s: %w", u.name, eventsTopic.name, topics[eventsTopic.name])
	case !errors.Is(topics[accountsTopic.name], kerr.TopicAuthorizationFailed):
		return fmt.Errorf("%s may describe %s without an ACL", u.name, accountsTopic.name)
	}
	return nil
}

func (s *site) checkRefused(u *user) error {
	if _, err := s.describeAs(u); !errors.Is(err, kerr.SaslAuthenticationFailed) {
		return fmt.Errorf("%s was added after the point, and its login has the result %v", u.name, err)
	}
	return nil
}

// describeAs returns the error of each of two topics, from the first node that responds to the user.
func (s *site) describeAs(u *user) (topics map[string]error, refusal error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &eventsTopic.name}, {Topic: &accountsTopic.name}}
	login := scram.Auth{User: u.name, Pass: u.password()}.AsSha256Mechanism()
	topics = map[string]error{}
	err := eventually(recoveryMax, "logging in", func(ctx context.Context) error {
		cl := s.client(s.operator, kgo.SeedBrokers(s.any().login()), kgo.SASL(login))
		defer cl.Close()
		resp, err := req.RequestWith(ctx, cl.SeedBrokers()[0])
		if errors.Is(err, kerr.SaslAuthenticationFailed) {
			refusal = err
			return nil
		}
		if err != nil {
			return err
		}
		for _, t := range resp.Topics {
			topics[*t.Topic] = kerr.ErrorForCode(t.ErrorCode)
		}
		return nil
	})
	return topics, cmp.Or(err, refusal)
}

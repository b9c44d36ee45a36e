package broker

import (
	"context"
	"fmt"

	"github.com/moldau/moldau/internal/broker/audit"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/security/auth"
	"github.com/moldau/moldau/internal/security/auth/scram"
)

// prepareSASL loads what the SASL listeners need, before the data is touched.
func (b *brokerRole) prepareSASL(ctx context.Context) error {
	b.sasl = make(map[string]*auth.Listener)
	users := scramUsers(func() *metadata.Image { return b.metadata.Image() }) // b.metadata is set later
	for name, config := range b.cfg.SASL {
		l, err := auth.NewListener(ctx, config, users, b.deps.Logger.With("listener", name))
		if err != nil {
			return fmt.Errorf("listener %s: %w", name, err)
		}
		b.sasl[name] = l
	}
	return nil
}

// loginEnded is server.Deps.Login.
func (b *brokerRole) loginEnded(l server.Login) {
	if count := b.monitor.hooks.Login; count != nil {
		count(l)
	}
	if l.Cause == "" {
		return
	}
	e := audit.Event{Type: audit.Authentication, Outcome: audit.Failed, Address: l.Address, Listener: l.Listener, Mechanism: l.Mechanism, Detail: l.Cause}
	if l.User != "" {
		e.Principal = ids.Principal{Type: "User", Name: l.User}.String()
	}
	b.audit.Record(e)
}

// scramUsers implements auth.Users with the current metadata.
type scramUsers func() *metadata.Image

func (image scramUsers) Credential(user string, m scram.Mechanism) *scram.Credential {
	return (*scram.Credential)(image().ScramCredentials(user)[int8(m)])
}

// Sample returns a credential of the first user.
func (image scramUsers) Sample(preferred scram.Mechanism) *scram.Credential {
	for _, credentials := range image().ScramUsers() {
		for _, m := range []scram.Mechanism{preferred, scram.SHA256, scram.SHA512} {
			if c := credentials[int8(m)]; c != nil {
				return (*scram.Credential)(c)
			}
		}
	}
	return nil
}

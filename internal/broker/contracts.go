package broker

import (
	"context"

	"github.com/moldau/moldau/internal/broker/contract"
)

// startContracts prepares the checks of topics that have a schema contract.
func (b *Broker) startContracts(context.Context) (err error) {
	r := &b.cfg.SchemaRegistry
	if len(r.URLs) == 0 {
		return nil
	}
	b.contracts, err = contract.New(contract.Config{URLs: r.URLs, User: r.User, Password: r.Password, CAFile: r.CAFile, Logger: b.deps.Logger})
	if err == nil {
		b.onStop(func(context.Context) error { b.contracts.Stop(); return nil })
	}
	return err
}

package main

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/moldau/moldau/test/bench/internal/measure"
)

// metadataPause is the time from the end of one metadata change to the next. Each flushes the
// disk's cache, so frequent ones would hide how much collects there.
const metadataPause = time.Second

// changeMetadata times writes of the controller quorum from the lead-in to the end. Each sets the
// quota of a client that does not exist.
func (s *sustain) changeMetadata(ctx context.Context) error {
	if s.fillMB > 0 {
		return nil
	}
	took := measure.NewHistogram()
	entity := kadm.ClientQuotaEntity{{Type: "client-id", Name: new("absent")}}
	for sleep(ctx, metadataPause) == nil && s.now() < s.end() {
		began := s.now()
		set := kadm.AlterClientQuotaOp{Key: "controller_mutation_rate", Value: float64(began.Milliseconds())}
		altered, err := s.admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{Entity: entity, Ops: []kadm.AlterClientQuotaOp{set}}})
		if err == nil && len(altered) == 1 {
			err = altered[0].Err
		}
		if err != nil {
			return fmt.Errorf("changing a quota: %w", err)
		}
		if began >= s.leadIn {
			took.Record(s.now() - began)
		}
	}
	s.step.Metadata = measure.Summarize(took)
	return nil
}

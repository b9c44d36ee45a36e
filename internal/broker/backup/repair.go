package backup

import (
	"context"
	"errors"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// Repair has the leaders upload partitions again whose objects are lost or damaged, since every later point would
// reach those too. It asks for a point, and does not wait for that. It reports whether any partition still exists.
func (s *Service) Repair(ctx context.Context, damaged []bucket.Partition) (begun bool, err error) {
	img := s.cfg.Image()
	byLeader := map[ids.NodeID][]bucket.Partition{}
	for _, key := range damaged {
		if t, ok := img.TopicByID(key.Topic); ok && int(key.Number) < len(t.Partitions) {
			leader := t.Partitions[key.Number].Leader
			byLeader[leader] = append(byLeader[leader], key)
		}
	}
	if len(byLeader) == 0 || !s.cfg.Settings().Backup.Enabled {
		return false, nil
	}
	var errs []error
	for leader, keys := range byLeader {
		_, err := s.ask(ctx, leader, request{Op: opRepair, Damaged: keys})
		errs = append(errs, err)
	}
	_, err = s.ask(ctx, img.CoordinatingBroker(), request{Op: opNow})
	return true, errors.Join(append(errs, err)...)
}

func (s *Service) serveRepair(damaged []bucket.Partition) {
	s.cfg.Logger.Error("a verification has found objects of the backup lost or damaged; uploading their partitions again", "partitions", len(damaged))
	for _, key := range damaged {
		s.Invalidate(key)
		s.cfg.Tier.SuspectLoss(key)
	}
}

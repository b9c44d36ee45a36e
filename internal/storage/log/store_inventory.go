package log

import (
	"maps"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

// Replica describes an open or damaged log in the store.
type Replica struct {
	ids.TopicPartition
	TopicID     ids.TopicID     // zero if unknown
	LeaderEpoch ids.LeaderEpoch // the latest; NoLeaderEpoch if there is none or the log is damaged
	Empty       bool            // the log is known to hold no records on disk
}

// Replica describes the log of a partition, if there is one.
func (s *Store) Replica(tp ids.TopicPartition) (Replica, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if l := s.mu.logs[tp]; l != nil {
		return Replica{
			TopicPartition: tp,
			TopicID:        l.TopicID(),
			LeaderEpoch:    l.LatestEpoch(),
			Empty:          l.EndOffset() == l.LocalStartOffset(),
		}, true
	}
	left := s.mu.unopened[tp]
	return Replica{TopicPartition: tp, TopicID: left.id, LeaderEpoch: ids.NoLeaderEpoch}, left.err != nil
}

// Replicas describes all open and damaged logs, in no particular order.
func (s *Store) Replicas() (all []Replica) {
	s.mu.RLock()
	names := slices.AppendSeq(slices.Collect(maps.Keys(s.mu.logs)), maps.Keys(s.mu.unopened))
	s.mu.RUnlock()
	for _, tp := range names {
		if r, ok := s.Replica(tp); ok {
			all = append(all, r)
		}
	}
	return all
}

// BatchHeader returns the header of the batch that contains offset o, or of the next batch if o is
// in a gap. It returns nil if there is no such batch.
func (l *Log) BatchHeader(o ids.Offset) ([]byte, error) {
	end := l.EndOffset()
	if o < l.LocalStartOffset() || o >= end {
		return nil, nil
	}
	s, err := l.Read(o, end, 1, true)
	if err != nil || s.Len() == 0 {
		return nil, err
	}
	defer s.Release()
	header := make([]byte, record.HeaderBytes)
	_, err = s.ReadInto(header)
	return header, err
}

// ClusterDir returns a data directory that held replicas of a Moldau cluster when NewStore ran, and
// that cluster's id. Both are "" if there is no such directory.
func (s *Store) ClusterDir() (path, clusterID string) {
	for _, d := range s.dirs {
		holdsReplicas := slices.ContainsFunc(d.names, func(name string) bool {
			_, ok := parsePartitionDir(name)
			return ok && name != metadataLogName
		})
		if d.err() == nil && d.wasInCluster && holdsReplicas {
			return d.path, s.ClusterID()
		}
	}
	return "", ""
}

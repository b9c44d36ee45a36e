package sqlsink

import (
	"context"
	"slices"
)

// write commits changes with their offsets. If the database rejects them, it writes each half in
// turn, so that it also finds a record whose error comes only with the commit.
func (s *sink) write(ctx context.Context, changes []change) error {
	if len(changes) == 0 {
		return nil
	}
	n, replica := sameSession(changes)
	if n < len(changes) {
		return s.writeBoth(ctx, changes[:n], changes[n:])
	}
	if err := s.db.setReplica(ctx, replica); err != nil {
		return err
	}
	next, resolved := s.after(changes)
	err := s.commit(ctx, func() (states, error) {
		if err := s.settle(ctx, next); err != nil {
			return nil, err
		}
		if err := apply(ctx, s.db, resolved); err != nil {
			return nil, err
		}
		return next, checkTypes(ctx, s.db, resolved)
	})
	switch {
	case !isRejection(err), n == 1 && changes[0].op == opNone:
		return err
	case n == 1:
		return s.refused(ctx, changes[0], err)
	}
	return s.writeBoth(ctx, changes[:n/2], changes[n/2:])
}

func (s *sink) writeBoth(ctx context.Context, first, second []change) error {
	if err := s.write(ctx, first); err != nil {
		return err
	}
	return s.write(ctx, second)
}

// sameSession returns how many changes at the start are all, or all not, those of a replica.
func sameSession(changes []change) (n int, replica bool) {
	first := slices.IndexFunc(changes, func(c change) bool { return c.op != opNone })
	replica = first >= 0 && changes[first].role == roleReplica
	n = slices.IndexFunc(changes, func(c change) bool { return c.op != opNone && (c.role == roleReplica) != replica })
	if n < 0 {
		return len(changes), replica
	}
	return n, replica
}

// refused handles a change that the database has rejected by itself.
func (s *sink) refused(ctx context.Context, c change, cause error) error {
	if s.mayWait(&c, cause) {
		if cause = s.postpone(ctx, c, cause); !isRejection(cause) {
			return cause
		}
	}
	if c.role == roleCopy && violated(cause) == foreignKey {
		return s.foreignKeyFailure(ctx, cause)
	}
	if err := s.reject(ctx, c.record, cause); err != nil {
		return err
	}
	return s.write(ctx, []change{{record: c.record, position: c.position}})
}

// after returns the states of the partitions after some changes, and the changes as they must be
// applied, given the rows that wait.
func (s *sink) after(changes []change) (states, []change) {
	next, resolved, shared := states{}, changes, true
	var partition *state
	for i := range changes {
		c := &changes[i]
		if tp := c.record.Origin.TopicPartition; i == 0 || tp != changes[i-1].record.Origin.TopicPartition {
			if next[tp] == nil {
				next[tp] = s.offsets.stored[tp].reopen()
			}
			partition = next[tp]
		}
		partition.pass(c, s.truncates)
		if len(partition.Waiting) == 0 {
			continue
		}
		if shared {
			resolved, shared = slices.Clone(changes), false
		}
		resolved[i] = partition.release(*c)
	}
	return next, resolved
}

// settle stores states in the open transaction, unless a truncation has made them out of date.
func (s *sink) settle(ctx context.Context, next states) error {
	if err := s.offsets.advance(ctx, s.db, next); err != nil {
		return err
	}
	return s.checkTruncations(ctx, next)
}

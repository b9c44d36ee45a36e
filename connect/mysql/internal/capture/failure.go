package capture

import (
	"errors"
	"fmt"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/mysql/internal/binlog"
)

func isLoss(err error) bool {
	_, lost := errors.AsType[lostError](err)
	return lost || errors.Is(err, binlog.ErrNoGTID)
}

func (c *Config) address() string { return fmt.Sprintf("%s:%d", c.Address.Host, c.Address.Port) }

// fail lets the worker poll again, which reconnects, if the error may pass. After a partial batch
// the task must fail instead, so that the worker aborts what it has written of the table.
// What the error shows to be lost is stored first, because the next task may not see it.
func (s *source) fail(err error) (batch connect.Batch, _ error) {
	s.tables.Rollback()
	if s.partial {
		return batch, errors.New(err.Error())
	}
	if s.position.Begun {
		batch.Offsets = s.remember(err)
	}
	if isLoss(err) {
		err = s.handleLoss(err)
	}
	if len(batch.Offsets) == 0 {
		return batch, err
	}
	s.stopped = err
	return batch, nil
}

func (s *source) handleLoss(err error) error {
	if !s.WhenNeeded {
		return fmt.Errorf("%w. Capture a server that has the changes, or set snapshot.mode=when_needed to read all tables again; "+
			"with skipped.operations=none, that also empties copies first", err)
	}
	s.logger.Error("changes are lost, so all tables are read again", "cause", err)
	s.startOver()
	return nil
}

// remember returns the offsets that record what an error shows to be lost, unless they are stored.
func (s *source) remember(err error) []connect.SourceOffset {
	if filtered, is := errors.AsType[filteredError](err); is {
		for _, name := range s.tables.Names() {
			if !filtered.status.Logs(name.Schema) {
				s.leave(name, "the server does not log it") // so it is read again when it returns
			}
		}
		s.tables.Commit()
		return s.tables.TakeOffsets()
	}
	if _, is := errors.AsType[unloggedError](err); is {
		err = lostf("the server has run without a binary log")
	}
	if !isLoss(err) || s.position.Lost.Address == s.address() {
		return nil
	}
	s.position.Lost = cdc.Verdict{Address: s.address(), Cause: err.Error()}
	return []connect.SourceOffset{{Partition: s.partition, Offset: s.position.Offset()}}
}

package capture

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/mysql/internal/binlog"
	"github.com/moldau/moldau/connect/mysql/internal/catalog"
	"github.com/moldau/moldau/connect/mysql/internal/position"
)

// A lostError says that the server cannot continue from the position.
type lostError struct{ error }

func lostf(format string, args ...any) error { return lostError{fmt.Errorf(format, args...)} }

// firstPosition returns where a connector starts that takes no snapshot.
func firstPosition(ctx context.Context, db *catalog.DB, fromOldest bool) (position.Position, error) {
	if fromOldest {
		gtids, err := beforeLog(ctx, db)
		return position.Position{Begun: err == nil, GTIDs: gtids}, err
	}
	gtids, err := db.Executed(ctx)
	if err != nil {
		return position.Position{}, err
	}
	end, err := binlog.End(ctx, db)
	return position.Position{Begun: err == nil, GTIDs: gtids, Mark: end}, err
}

// beforeLog returns the transactions that precede the oldest file.
func beforeLog(ctx context.Context, db *catalog.DB) (position.Set, error) {
	if !db.MariaDB {
		return db.Purged(ctx)
	}
	files, err := db.Files(ctx)
	if err != nil {
		return position.Set{}, err
	}
	head, err := binlog.ReadHead(ctx, db, files[0].Name)
	return head.Previous, err
}

// resume checks that the stream can go on at the position.
func (s *source) resume(ctx context.Context, db *catalog.DB) error {
	if err := s.position.Lost.Err(s.address()); err != nil {
		return lostError{err}
	}
	if err := s.checkResume(ctx, db, s.position); err != nil {
		return err
	}
	s.position.Lost = cdc.Verdict{}
	return nil
}

// checkResume fails unless the server has what was delivered, and its log has all the rest. MySQL
// itself would serve a replica that is ahead of it in the transactions of other servers.
func (s *source) checkResume(ctx context.Context, db *catalog.DB, p position.Position) error {
	purged, err := beforeLog(ctx, db)
	if err != nil {
		return err
	}
	if !p.GTIDs.Contains(purged) {
		return lostf("changes were purged before they were read: the server's log starts after %q, and the connector has read %q", purged, p.GTIDs)
	}
	if p.Mark.Server != db.Server {
		return checkHeld(ctx, db, p)
	}
	intact, err := hasMark(ctx, db, p.Mark)
	if err == nil && !intact && p.HeldBy(purged) { // as it is if the mark's file is gone in the ordinary way
		intact, err = s.continues(ctx, db, p.Mark)
	}
	if err != nil || intact {
		return err
	}
	return lostf("the server was reset or restored, or has lost the end of its log, so it gives GTIDs that were read to other transactions: "+
		"it lacks the %d bytes of %s from %s", p.Mark.Offset, p.Mark.File, time.Unix(int64(p.Mark.Created), 0).UTC().Format(time.RFC3339))
}

// continues reports whether the log can be the sequel of a mark whose file it lacks. A restore takes a
// restart, and each start begins a file, whose number must be higher than the mark's.
func (s *source) continues(ctx context.Context, db *catalog.DB, mark position.Mark) (bool, error) {
	files, err := db.Files(ctx)
	if err != nil {
		return false, err
	}
	distance, known := mark.FilesTo(files[0].Name)
	if known && distance < 1 {
		return false, nil
	}
	started, err := db.Started(ctx)
	if err != nil || started <= int64(mark.Created) {
		return true, err
	}
	if distance != 1 {
		s.logger.Error("the server was restarted, and has purged the files that would show whether it was restored; " +
			"if it was, copies are wrong: " + cdc.ResetAdvice)
		return true, nil
	}
	for _, file := range files {
		if head, err := binlog.ReadHead(ctx, db, file.Name); err != nil || head.AtStartup {
			return true, err
		}
	}
	return false, nil
}

func reaches(files []catalog.File, mark position.Mark) bool {
	return slices.ContainsFunc(files, func(f catalog.File) bool { return f.Name == mark.File && f.Size >= mark.Offset })
}

func hasMark(ctx context.Context, db *catalog.DB, mark position.Mark) (bool, error) {
	files, err := db.Files(ctx)
	if !reaches(files, mark) {
		return false, err
	}
	head, err := binlog.ReadHead(ctx, db, mark.File)
	return head.Created == mark.Created, err
}

// checkHeld is for another server than the last. One that still replicates may yet catch up.
func checkHeld(ctx context.Context, db *catalog.DB, p position.Position) error {
	replicates, err := db.Replicates(ctx) // first, because it may catch up and be promoted in between
	if err != nil {
		return err
	}
	executed, err := db.Executed(ctx)
	switch {
	case err != nil:
		return err
	case !p.HeldBy(executed) && replicates:
		return connect.Retriable(fmt.Errorf("waiting for the server, a replica, to catch up: it has %q, and the connector has read %q; "+
			"if it is now the primary, run RESET REPLICA ALL on it and turn read_only off", executed, p.GTIDs))
	case !p.HeldBy(executed):
		return lostf("the server lacks transactions that were delivered, as after a failover to a replica that was behind: "+
			"it has %q, and the connector has read %q", executed, p.GTIDs)
	case db.MariaDB:
		return checkAuthors(ctx, db, p)
	}
	return nil
}

// checkAuthors finds a MariaDB replica that was promoted while it was behind, and has since used the
// missing numbers for transactions of its own.
func checkAuthors(ctx context.Context, db *catalog.DB, p position.Position) error {
	state, err := db.Row(ctx, "SELECT @@global.gtid_binlog_state")
	if err != nil {
		return err
	}
	if missing, found := p.MissingFrom(state[0]); found {
		return lostf("the server lacks transactions that were delivered, as after a failover to a replica that was behind: it has %q, and not %s", state[0], missing)
	}
	return nil
}

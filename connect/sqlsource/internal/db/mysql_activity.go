package db

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/client/kclient"
)

// InnoDB renews its list of transactions only when nobody has read it for 100 ms. So all tasks take
// turns by a named lock, and each proves that its list is new.
const (
	listPause    = 110 * time.Millisecond
	listAttempts = 30
	listLock     = "'moldau: INNODB_TRX'"
)

func (m *mysql) findBlindness(ctx context.Context) error {
	row, err := One(ctx, m, `SELECT CURRENT_USER(), CONCAT(@@read_only) NOT IN ('0', 'OFF') OR @@innodb_read_only OR
		EXISTS (SELECT 1 FROM information_schema.PROCESSLIST WHERE USER = 'system user' AND COMMAND <> 'Daemon')`)
	if err != nil {
		return err
	}
	// This table needs the same privilege as the list, which reading would keep from being renewed.
	pool, err := One(ctx, m, "SELECT POOL_ID FROM information_schema.INNODB_BUFFER_POOL_STATS")
	m.process = pool != nil
	switch account := row[0].Text; {
	case err != nil && !hasNumber(err, missingPrivilege):
		return err
	case row[1].True():
		m.server.Blind = "the server is a replica, which does not show the open transactions of its primary"
	case !m.process:
		at := max(strings.LastIndex(account, "@"), 0)
		m.server.Blind = fmt.Sprintf("the user sees no open transactions without GRANT PROCESS ON *.* TO %s@%s",
			m.Quote(account[:at]), m.Quote(strings.TrimPrefix(account[at:], "@")))
	}
	return nil
}

// Running lists statements: NOW() is the start of one, which can wait long before InnoDB knows of it.
func (m *mysql) Running(ctx context.Context, _ bool) ([]Activity, error) {
	return listActivities(ctx, m, `SELECT ID, CONCAT('the statement of connection ', ID, ' (user ', USER, ')'), TIME + 1
		FROM information_schema.PROCESSLIST WHERE ID <> CONNECTION_ID() AND UPPER(LEFT(INFO, 6)) <> 'SELECT'`)
}

func (m *mysql) Uncommitted(ctx context.Context) ([]Activity, error) {
	// The lock only saves attempts, so it may time out or be refused.
	if err := m.Exec(ctx, "SELECT GET_LOCK("+listLock+", 3)"); connect.IsRetriable(err) {
		return nil, err
	}
	defer func() { _ = m.Exec(ctx, "SELECT RELEASE_LOCK("+listLock+")") }()
	for range listAttempts {
		if all, fresh, err := m.listTransactions(ctx); err != nil || fresh {
			return all, err
		}
		kclient.Sleep(ctx, listPause)
	}
	return nil, connect.Retriable(errors.New("the server does not renew information_schema.INNODB_TRX, because another client reads it ten times a second; make that one read less often"))
}

// listTransactions knows a fresh list by finding its own query in it.
func (m *mysql) listTransactions(ctx context.Context) (all []Activity, fresh bool, err error) {
	for _, statement := range []string{"SET TRANSACTION ISOLATION LEVEL REPEATABLE READ", "START TRANSACTION WITH CONSISTENT SNAPSHOT"} {
		if err := m.Exec(ctx, statement); err != nil {
			return nil, false, err
		}
	}
	rows, err := All(ctx, m, "SELECT trx_query LIKE '%"+rand.Text()+"%', trx_rows_modified, trx_id, trx_mysql_thread_id FROM information_schema.INNODB_TRX")
	if err != nil {
		return nil, false, err
	}
	for _, row := range rows {
		switch {
		case row[0].True():
			fresh = true
		case row[1].Int() == 0:
		case row[3].Int() == 0:
			all = append(all, Activity{ID: row[2].Text, Name: "a transaction without a connection (see XA RECOVER)"})
		default:
			all = append(all, Activity{ID: row[2].Text, Name: "the transaction of connection " + row[3].Text})
		}
	}
	return all, fresh, m.Exec(ctx, "ROLLBACK")
}

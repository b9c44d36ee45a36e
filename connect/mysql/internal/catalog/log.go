package catalog

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"github.com/moldau/moldau/connect/mysql/internal/position"
)

// A File is a file of the binary log.
type File struct {
	Name string
	Size int64
}

// Files returns the files of the log, from the oldest. There is at least one.
func (db *DB) Files(ctx context.Context) (files []File, _ error) {
	rows, err := db.Strings(ctx, "SHOW BINARY LOGS")
	if err == nil && len(rows) == 0 {
		return nil, errNoLog
	}
	for _, row := range rows {
		size, _ := strconv.ParseInt(row[1], 10, 64)
		files = append(files, File{Name: row[0], Size: size})
	}
	return files, err
}

var errNoLog = errors.New("the server has no binary log; restart it with log_bin")

// Status describes the file that the server writes to.
type Status struct {
	File
	// Only and Ignored are the options binlog-do-db and binlog-ignore-db, joined by commas.
	Only, Ignored string
}

// Status returns the end of the log, and its filters.
func (db *DB) Status(ctx context.Context) (Status, error) {
	rows, err := db.renamed(ctx, db.Pick("SHOW BINARY LOG STATUS", "SHOW BINLOG STATUS"), "SHOW MASTER STATUS")
	if err != nil {
		return Status{}, err
	}
	if len(rows) == 0 {
		return Status{}, errNoLog
	}
	row := rows[0]
	size, err := strconv.ParseInt(row[1], 10, 64)
	return Status{File: File{Name: row[0], Size: size}, Only: db.Name(row[2], "").Schema, Ignored: db.Name(row[3], "").Schema}, err
}

// Logs reports whether the filters admit the changes of a database.
func (s Status) Logs(database string) bool {
	if s.Only != "" {
		return strings.Contains(","+s.Only+",", ","+database+",")
	}
	return !strings.Contains(","+s.Ignored+",", ","+database+",")
}

// Executed returns the transactions that MySQL has committed, or that MariaDB has logged.
func (db *DB) Executed(ctx context.Context) (position.Set, error) {
	return db.gtids(ctx, db.Pick("SELECT @@global.gtid_executed", "SELECT @@global.gtid_binlog_pos"))
}

// Purged returns the transactions that MySQL has, and its log lacks. MariaDB does not tell.
func (db *DB) Purged(ctx context.Context) (position.Set, error) {
	if db.MariaDB {
		return position.Set{}, nil
	}
	return db.gtids(ctx, "SELECT @@global.gtid_purged")
}

func (db *DB) gtids(ctx context.Context, query string, args ...any) (position.Set, error) {
	row, err := db.Row(ctx, query, args...)
	if err != nil {
		return position.Set{}, err
	}
	return position.ParseSet(row[0])
}

// Replicates reports whether the server is set up to get transactions from another.
func (db *DB) Replicates(ctx context.Context) (bool, error) {
	if db.MariaDB { // where the replica's status needs one more privilege
		status, err := db.pairs(ctx, "SHOW GLOBAL STATUS LIKE 'Slaves_running'")
		if err != nil {
			return false, err
		}
		row, err := db.Row(ctx, "SELECT @@global.read_only NOT IN ('0', 'OFF') AND @@global.gtid_slave_pos <> ''")
		return err == nil && (row[0] == "1" || status["slaves_running"] > "0"), err
	}
	channels, err := db.renamed(ctx, "SHOW REPLICA STATUS", "SHOW SLAVE STATUS")
	return len(channels) > 0, err
}

// Await waits until MySQL has committed a transaction, which it sends to replicas first.
func (db *DB) Await(ctx context.Context, g position.GTID) error {
	if db.MariaDB {
		return nil
	}
	return db.Exec(ctx, "DO WAIT_FOR_EXECUTED_GTID_SET('"+g.String()+"')")
}

// Started returns a time, in seconds since 1970, that is not after the start of the server, and just before it.
func (db *DB) Started(ctx context.Context) (int64, error) {
	row, err := db.Row(ctx, "SELECT UNIX_TIMESTAMP()")
	if err != nil {
		return 0, err
	}
	status, err := db.pairs(ctx, "SHOW GLOBAL STATUS LIKE 'Uptime'")
	if err != nil {
		return 0, err
	}
	now, nowErr := strconv.ParseInt(row[0], 10, 64)
	uptime, uptimeErr := strconv.ParseInt(status["uptime"], 10, 64)
	return now - uptime, errors.Join(nowErr, uptimeErr)
}

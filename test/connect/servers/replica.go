package servers

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
)

// The options of a server whose changes can be captured.
var (
	MariaDBBinlog = []string{"--log-bin=binlog", "--server-id=1", "--binlog-format=ROW", "--binlog-row-metadata=FULL", "--log-slave-updates", "--sync-binlog=0"}
	MySQLBinlog   = slices.Concat(MariaDBBinlog, []string{"--gtid-mode=ON", "--enforce-gtid-consistency"})
)

// replicas counts the replicas, to give each its own server ID.
var replicas atomic.Int32

// Pick returns the text for the server's product.
func (m *MariaDB) Pick(forMySQL, forMariaDB string) string {
	if m.mysqlBin != "" {
		return forMySQL
	}
	return forMariaDB
}

// StartReplica starts a read-only replica of m, which must have its whole binary log.
func (m *MariaDB) StartReplica() (*MariaDB, error) {
	replica := &MariaDB{mysqlBin: m.mysqlBin}
	replica.options = slices.Concat(m.options, []string{fmt.Sprint("--server-id=", 1+replicas.Add(1)), "--skip-slave-start"})
	if _, err := start(replica); err != nil {
		return nil, err
	}
	if err := replica.Follow(m); err != nil {
		replica.Close()
		return nil, fmt.Errorf("starting a replica: %w", err)
	}
	return replica, nil
}

// Follow makes m a read-only replica, from the transactions that it has on.
func (m *MariaDB) Follow(primary *MariaDB) error {
	follow := m.Pick(
		"CHANGE REPLICATION SOURCE TO SOURCE_HOST='127.0.0.1', SOURCE_PORT=%d, SOURCE_USER='%s', SOURCE_PASSWORD='%s', SOURCE_AUTO_POSITION=1, GET_SOURCE_PUBLIC_KEY=1",
		"CHANGE MASTER TO MASTER_HOST='127.0.0.1', MASTER_PORT=%d, MASTER_USER='%s', MASTER_PASSWORD='%s', MASTER_USE_GTID=slave_pos")
	demote := m.Pick("SET GLOBAL read_only = ON", "SET GLOBAL read_only = ON, GLOBAL gtid_slave_pos = @@gtid_binlog_pos")
	return m.run(demote, fmt.Sprintf(follow, primary.Port, MariaDBUser, MariaDBPassword), "START REPLICA")
}

func (m *MariaDB) run(statements ...string) error {
	db, err := m.open("")
	if err != nil {
		return err
	}
	defer db.Close()
	for _, statement := range statements {
		if _, err := db.Exec(statement); err != nil {
			return err
		}
	}
	return nil
}

// CatchUp waits until the replica has every transaction of its primary.
func (m *MariaDB) CatchUp(t testing.TB, primary *MariaDB) {
	t.Helper()
	var gtids string
	if err := primary.Connect(t, "").QueryRow(m.Pick("SELECT @@gtid_executed", "SELECT @@gtid_binlog_pos")).Scan(&gtids); err != nil {
		t.Fatal(err)
	}
	var timedOut int
	wait := m.Pick("SELECT WAIT_FOR_EXECUTED_GTID_SET(?, 300)", "SELECT MASTER_GTID_WAIT(?, 300)")
	if err := m.Connect(t, "").QueryRow(wait, gtids).Scan(&timedOut); err != nil || timedOut != 0 {
		t.Fatalf("the replica has not reached %s: %v", gtids, err)
	}
}

// Promote makes the replica a primary, with the transactions that it has.
func (m *MariaDB) Promote(t testing.TB) {
	t.Helper()
	if err := m.run("STOP REPLICA", "RESET REPLICA ALL", "SET GLOBAL read_only = OFF"); err != nil {
		t.Fatal(err)
	}
}

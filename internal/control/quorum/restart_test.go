package quorum

import (
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// admittedDisk returns the disk of node 1, which was admitted by entry 3 and has committed entries
// since. Its latest snapshot predates the admission.
func admittedDisk(t *testing.T) (*vfs.Mem, Config) {
	t.Helper()
	disk := newDisk(t)
	cfg := testConfig(disk)
	me := peerOf(1, 9)
	cfg.Voters, cfg.DirectoryID, cfg.ClusterID = []ids.NodeID{0, 1, 2}, me.Directory, "c"
	m, err := OpenMember(cfg, newMachine(), nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := m.finishBootstrap(roleLearner); err != nil {
		t.Fatal(err)
	}
	id := admittedID(3)
	e := func(index uint64, kind byte, data []byte) *raftpb.Entry {
		if kind == kindConfiguration {
			return entryOf(index, 1, raftpb.EntryConfChangeV2, data)
		}
		return entryOf(index, 1, raftpb.EntryNormal, withKind(kind, data))
	}
	entries := []*raftpb.Entry{
		entryOf(1, 1, raftpb.EntryNormal, nil), e(2, kindFounding, foundingData("c")), e(3, kindAdmission, admissionData(me)),
		e(4, kindConfiguration, changeData(t, replacement(2, id, me))), e(5, kindConfiguration, nil),
		e(6, kindData, []byte("a")), e(7, kindData, []byte("b")), e(8, kindData, []byte("never committed")),
	}
	if err := m.log.append(entries); err != nil {
		t.Fatal(err)
	}
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
	founded := firstMembership(cfg.Voters)
	if err := founded.applyFounding(foundingData("c")); err != nil {
		t.Fatal(err)
	}
	for _, err := range []error{
		writeSnapshot(disk, logDir, snapshot{Position{2, 1}, founded, nil}),
		writeState(disk, logDir, storedState{State: State{1, 0, 7}}),
		writeMemberRecord(disk, logDir, memberRecord{me.Identity, roleVoter, id, nil}),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	return disk, cfg
}

// A member that was admitted after its newest snapshot still is one when it starts again, whatever
// those say who know less than it does.
func TestAnAdmittedMemberStartsAgain(t *testing.T) {
	_, cfg := admittedDisk(t)
	machine := newMachine()
	m, err := OpenMember(cfg, machine, func(Message) {})
	if err != nil {
		t.Fatal(err)
	}
	behind := &ProbeResponse{Directory: cfg.DirectoryID, Report: Report{Identity: peerOf(0, 1).Identity}, Founded: true, Applied: 6}
	if err := m.Receive(Message{ClusterID: "c", From: behind.Report.Identity, To: 1, ProbeResponse: behind}); err != nil {
		t.Fatal(err)
	}
	if done, err := m.drain(); !done || err != nil {
		t.Fatal(done, err)
	}
	if m.RaftID() != admittedID(3) || m.record.role != roleVoter {
		t.Errorf("raft id %d, %+v", m.RaftID(), m.record)
	}
	if got := machine.state(); !slices.Equal(got[1:], []string{"a", "b"}) {
		t.Errorf("applied %q", got)
	}
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
}

// A member that hears that another has its place, before it has applied again what it knows to be committed, gives up
// its vote and the entries that were not committed, and nothing else.
func TestASucceededMemberAppliesWhatWasCommitted(t *testing.T) {
	disk, cfg := admittedDisk(t)
	machine := newMachine()
	m, err := OpenMember(cfg, machine, func(Message) {})
	if err != nil {
		t.Fatal(err)
	}
	ahead := &ProbeResponse{Directory: cfg.DirectoryID, Report: Report{Identity: peerOf(0, 1).Identity}, Founded: true, Applied: 100}
	if err := m.Receive(Message{ClusterID: "c", From: ahead.Report.Identity, To: 1, ProbeResponse: ahead}); err != nil {
		t.Fatal(err)
	}
	for _, life := range []string{"this", "the next"} {
		if done, err := m.drain(); !done || err != nil {
			t.Fatal(done, err)
		}
		if got := machine.state(); !slices.Equal(got[1:], []string{"a", "b"}) {
			t.Errorf("applied in %s life: %q", life, got)
		}
		if m.RaftID() != 0 || m.record.role != roleRetired || m.log.last() != 7 {
			t.Errorf("in %s life: raft id %d, %+v, log up to %d", life, m.RaftID(), m.record, m.log.last())
		}
		if err := m.Close(); err != nil {
			t.Fatal(err)
		}
		machine = newMachine()
		cfg.FS = disk.CrashClone(vfs.NoUnsynced, 0)
		if m, err = OpenMember(cfg, machine, func(Message) {}); err != nil {
			t.Fatal(err)
		}
	}
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
}

// A snapshot that came from elsewhere is finished by the next start, wherever the power went; and is none before
// quorum-state counts it.
func TestAReceivedSnapshotIsFinished(t *testing.T) {
	s := snapshot{Position{20, 3}, firstMembership([]ids.NodeID{0, 1, 2}), []byte("restored")}
	if err := s.members.applyFounding(foundingData("c")); err != nil {
		t.Fatal(err)
	}
	content, err := s.encode()
	if err != nil {
		t.Fatal(err)
	}
	_, cfg := admittedDisk(t)
	disk := cfg.FS.(*vfs.Mem)
	fault := vfs.NewFault(disk)
	cfg.FS = fault
	m, err := OpenMember(cfg, newMachine(), func(Message) {})
	if err != nil {
		t.Fatal(err)
	}
	if done, err := m.drain(); !done || err != nil {
		t.Fatal(done, err)
	}
	var cuts []*vfs.Mem
	fault.SetHook(func(vfs.Event) {
		for seed := range uint64(5) {
			cuts = append(cuts, disk.CrashClone(vfs.SomeUnsynced, seed))
		}
	})
	m.step = 0
	m.effects = &Effects{State: &State{3, 0, 20}, Restore: &raftpb.Snapshot{
		Data: content, Metadata: &raftpb.SnapshotMetadata{Index: &s.Index, Term: &s.Term, ConfState: s.members.Conf},
	}}
	if err := m.execute(m.effects); err != nil {
		t.Fatal(err)
	}
	fault.SetHook(nil)
	if m.hard.Commit != 20 || len(cuts) < 50 {
		t.Fatalf("%+v after %d cuts", m.hard, len(cuts))
	}
	for i, cut := range append(cuts, disk.CrashClone(vfs.NoUnsynced, 0)) {
		for again := range 2 {
			cfg.FS = cut
			machine := newMachine()
			m, err := OpenMember(cfg, machine, func(Message) {})
			if err != nil {
				t.Fatalf("cut %d of %d, start %d: %v", i, len(cuts), again, err)
			}
			state := machine.state()
			restored := len(state) == 1 && state[0] == "restored"
			if commit := m.hard.Commit; restored != (commit == 20) || !restored && commit != 7 || commit == 20 && m.log.last() != 20 {
				t.Fatalf("cut %d of %d: commit %d, restored %v, log up to %d", i, len(cuts), commit, restored, m.log.last())
			}
			if err := m.Close(); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// Until the first snapshot the log tells who votes: another list of voters in the configuration makes no second quorum.
func TestTheFoundersVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := newTrio(t)
		tr.decide(0, 1, 0, 1, 2)
		tr.stop()
		cfg := tr.config(0)
		for _, voters := range [][]ids.NodeID{{0, 1, 2}, {0, 1}, {0, 1, 2, 3, 4}} {
			cfg.Voters = voters
			m, err := OpenMember(cfg, newMachine(), func(Message) {})
			if err != nil {
				t.Fatal(err)
			}
			if got := m.members.Conf.GetVoters(); !slices.Equal(got, []uint64{1, 2, 3}) {
				t.Errorf("with %v configured raft ids %v vote", voters, got)
			}
			if err := m.Close(); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// What a full disk has cut short is taken in whole afterwards: the log has some of it then, and the state machine nothing.
func TestATailThatWasCutShort(t *testing.T) {
	cfg := testConfig(newDisk(t))
	cfg.Voters, cfg.DirectoryID, cfg.ClusterID = []ids.NodeID{0, 1, 2}, peerOf(1, 9).Directory, "c"
	machine := newMachine()
	var asked uint64
	m, err := OpenMember(cfg, machine, func(msg Message) {
		if msg.Probe != nil {
			asked = msg.Probe.Next
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := m.finishBootstrap(roleLearner); err != nil {
		t.Fatal(err)
	}
	entries := []*raftpb.Entry{entryOf(1, 1, raftpb.EntryNormal, nil)}
	for i, change := range []string{"a", "b", "c"} {
		entries = append(entries, entryOf(uint64(i+2), 1, raftpb.EntryNormal, withKind(kindData, []byte(change))))
	}
	var batches []byte
	for _, e := range entries {
		if batches, err = appendEntry(batches, e, 0, 0); err != nil {
			t.Fatal(err)
		}
	}
	if err := m.log.append(entries[:2]); err != nil {
		t.Fatal(err)
	}
	if m.fetchNext(); asked != 1 {
		t.Errorf("asks for entry %d", asked)
	}
	m.learner.tail = &Tail{Batches: batches}
	if done, err := m.drain(); !done || err != nil {
		t.Fatal(done, err)
	}
	if got := machine.state(); !slices.Equal(got, []string{"a", "b", "c"}) || asked != 5 {
		t.Errorf("applied %q, asks for entry %d", got, asked)
	}
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
}

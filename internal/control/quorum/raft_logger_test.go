package quorum

import (
	"log/slog"
	"strings"
	"testing"
)

func TestRaftLogNamesNodesByNodeID(t *testing.T) {
	const replaced = admittedIDBase + 20
	members := Membership{Peers: map[uint64]Peer{replaced: {Identity: Identity{Node: 12}}}}
	var out strings.Builder
	l := raftLogger{slog.New(slog.NewTextHandler(&out, nil)), members.nodeOf}
	l.Warningf("%x [term %d, 100%%, %+v] heard %x and %x, voted for %x", RaftID(3), uint64(4), true, uint64(replaced), uint64(replaced+1), uint64(0))
	want := "node 3 [term 4, 100%, true] heard node 12 and an unknown node, voted for none"
	if !strings.Contains(out.String(), want) {
		t.Errorf("logged %s, want %s", &out, want)
	}
}

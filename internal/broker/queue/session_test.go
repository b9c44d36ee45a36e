package queue

import (
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func openSession(t *testing.T, table *Table, member string) *Session {
	s, err := table.Open("g", member, func(func()) func() bool { return func() bool { return true } })
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestSessionKeepsNoRoomForDuplicates(t *testing.T) {
	s := openSession(t, NewTable(Deps{SessionsMax: 1}), "m")
	if err := s.Update(make([]PartitionID, 10_000), nil); err != nil || len(s.mu.fetched) != 1 || cap(s.mu.fetched) > 10 {
		t.Errorf("the session has %d partitions and room for %d: %v", len(s.mu.fetched), cap(s.mu.fetched), err)
	}
}

func TestPartitionsOfAllSessionsAreBounded(t *testing.T) {
	table, many := NewTable(Deps{SessionsMax: 100}), make([]PartitionID, sessionPartitionsMax)
	for i := range many {
		many[i].Partition = int32(i)
	}
	for i := range tablePartitionsMax / sessionPartitionsMax {
		if err := openSession(t, table, fmt.Sprint(i)).Update(many, nil); err != nil {
			t.Fatal(err)
		}
	}
	late := openSession(t, table, "late")
	if err := late.Update(many[:1], nil); !errors.Is(err, kerr.ShareSessionLimitReached) {
		t.Fatalf("at the bound: got %v", err)
	}
	openSession(t, table, "0") // in place of a full one
	if err := late.Update(many, nil); err != nil {
		t.Errorf("after a session has ended: %v", err)
	}
}

package handler

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/ids"
)

func TestFetchSessionsAreSharedByPrincipal(t *testing.T) {
	fs := newFetchSessions(4)
	defer fs.mu.idleTimer.Stop()
	fs.partitionsMax = 100
	open := func(user, topic string) bool {
		s := newFetchSession(false, ids.NoNode)
		s.user = ids.Principal{Type: "User", Name: user}
		s.set(nil, partitionKey{topic: topic}, new(kmsg.FetchRequestTopicPartition))
		fs.insert(s)
		fs.done(s)
		return s.id != noSession
	}
	if open("eve", strings.Repeat("x", 30_000)) {
		t.Error("a name of 30 KB counts as one partition")
	}
	for i := range 5 {
		if got := open("eve", "t"); got != (i < 4) {
			t.Errorf("session %d of eve is cached: %v", i+1, got)
		}
	}
	if !open("ann", "t") || open("eve", "t") || fs.mu.clients.Len() != 4 || fs.mu.size != 4 {
		t.Errorf("ann has not taken one place from eve, and kept it: %v", fs.mu.users)
	}
}

package replica

import (
	"sync"
	"time"
)

// leadership records when this broker last became the leader of a partition.
type leadership struct {
	mu    sync.Mutex // leaf
	began time.Time
	next  chan struct{} // closed the next time that happens; nil if there are no waiters
}

func (l *leadership) begin() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.began = time.Now()
	if l.next != nil {
		close(l.next)
		l.next = nil
	}
}

// LastBecameLeader returns when this broker last became the leader of a partition, or the zero time
// if it never has. next is closed the next time that happens.
func (t *Table) LastBecameLeader() (began time.Time, next <-chan struct{}) {
	l := &t.leadership
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.next == nil {
		l.next = make(chan struct{})
	}
	return l.began, l.next
}

package pair

import "sync"

// A Turn is a lock whose holder may wait for the network or for a backup's gate. Unlike with a sync.Mutex, the
// simulator's time passes while others wait for it. The zero Turn is unlocked.
type Turn struct {
	once sync.Once
	held chan struct{} // full while it is locked
}

// Lock waits for the turn.
func (t *Turn) Lock() {
	t.once.Do(func() { t.held = make(chan struct{}, 1) })
	t.held <- struct{}{}
}

// Unlock ends it.
func (t *Turn) Unlock() { <-t.held }

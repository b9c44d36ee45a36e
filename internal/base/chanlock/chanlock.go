package chanlock

import "sync"

// Mutex is like sync.Mutex, but slower. Its zero value is unlocked. It belongs to the synctest
// bubble that uses it first, so it must not be a package-level variable.
type Mutex struct {
	once sync.Once
	held chan struct{} // has one element while the mutex is locked
}

func (m *Mutex) channel() chan struct{} {
	m.once.Do(func() { m.held = make(chan struct{}, 1) })
	return m.held
}

// Lock waits until m is unlocked, and locks it.
func (m *Mutex) Lock() { m.channel() <- struct{}{} }

// Unlock panics if m is not locked.
func (m *Mutex) Unlock() {
	select {
	case <-m.channel():
	default:
		panic("chanlock: unlock of an unlocked mutex")
	}
}

package log

import "sync"

// sharedRun serializes the calls of a function and lets concurrent callers share them. Each caller
// gets the result of a run that began after its call.
type sharedRun struct {
	run func() error // set before use

	mu struct {
		sync.Mutex // leaf; not held during a run
		running    bool
		next       *runRound // the callers that arrived during this run, or nil
	}
}

// runRound is one run that several callers wait for.
type runRound struct {
	done chan struct{}
	err  error // set before done is closed
}

// do waits for a run that begins after the call, and returns its error.
func (s *sharedRun) do() error {
	s.mu.Lock()
	if s.mu.running {
		if s.mu.next == nil {
			s.mu.next = &runRound{done: make(chan struct{})}
		}
		mine := s.mu.next
		s.mu.Unlock()
		<-mine.done
		return mine.err
	}
	s.mu.running = true
	s.mu.Unlock()
	err := s.run()
	s.startNextRound()
	return err
}

// startNextRound ends the current run. If callers arrived during it, it starts their run on a new
// goroutine.
func (s *sharedRun) startNextRound() {
	s.mu.Lock()
	round := s.mu.next
	s.mu.next = nil
	s.mu.running = round != nil
	s.mu.Unlock()
	if round == nil {
		return
	}
	go func() {
		round.err = s.run()
		close(round.done)
		s.startNextRound()
	}()
}

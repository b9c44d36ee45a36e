package server

import (
	"sync"

	"golang.org/x/sys/unix"
)

const (
	// sendfileBytes is the size of the pipe that sendfile(2) uses internally. For larger sends it
	// takes a third more CPU than splicing through a larger pipe.
	sendfileBytes = 64 << 10
	// pipeBytes is the largest pipe that Linux gives a process without privileges.
	pipeBytes = 1 << 20
	// sparePipesMax is the number of unused pipes that are kept. A pipe is in use only for the
	// duration of one send.
	sparePipesMax = 16
)

// pipes is a pool of pipes for splicing file pages to sockets.
type pipes struct {
	mu struct {
		sync.Mutex
		spare []pipe
	}
}

// A pipe is always empty while it is in the pool.
type pipe struct{ from, to int }

func (p pipe) close() {
	unix.Close(p.from)
	unix.Close(p.to)
}

func (ps *pipes) take() (pipe, error) {
	ps.mu.Lock()
	if last := len(ps.mu.spare) - 1; last >= 0 {
		p := ps.mu.spare[last]
		ps.mu.spare = ps.mu.spare[:last]
		ps.mu.Unlock()
		return p, nil
	}
	ps.mu.Unlock()
	var ends [2]int
	if err := unix.Pipe2(ends[:], unix.O_CLOEXEC); err != nil {
		return pipe{}, err
	}
	_, _ = unix.FcntlInt(uintptr(ends[0]), unix.F_SETPIPE_SZ, pipeBytes) // a smaller one works too
	return pipe{from: ends[0], to: ends[1]}, nil
}

func (ps *pipes) give(p pipe) {
	ps.mu.Lock()
	keep := len(ps.mu.spare) < sparePipesMax
	if keep {
		ps.mu.spare = append(ps.mu.spare, p)
	}
	ps.mu.Unlock()
	if !keep {
		p.close()
	}
}

func (ps *pipes) close() {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, p := range ps.mu.spare {
		p.close()
	}
	ps.mu.spare = nil
}

// send sends up to n bytes of a file from off, as many as the socket accepts without blocking. It
// returns the number sent, even with an error. 0 and no error means the end of the file.
func (ps *pipes) send(socket, file int, off int64, n int) (int, error) {
	if n > sendfileBytes {
		// If file descriptors have run out, fall back to sendfile.
		if p, err := ps.take(); err == nil {
			return ps.sendThrough(p, socket, file, off, n)
		}
	}
	sent, err := unix.Sendfile(socket, file, &off, n)
	return max(sent, 0), err
}

func (ps *pipes) sendThrough(p pipe, socket, file int, off int64, n int) (int, error) {
	in, err := unix.Splice(file, &off, p.to, nil, min(n, pipeBytes), 0)
	flags := unix.SPLICE_F_NONBLOCK
	if int(in) < n {
		flags |= unix.SPLICE_F_MORE
	}
	sent := 0
	for err == nil && sent < int(in) {
		var out int64
		out, err = unix.Splice(p.from, nil, socket, nil, int(in)-sent, flags)
		sent += max(int(out), 0)
	}
	if sent < int(in) { // Discard the rest. The next call reads it from the file again.
		p.close()
	} else {
		ps.give(p)
	}
	return sent, err
}

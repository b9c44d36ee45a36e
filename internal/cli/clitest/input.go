package clitest

import "errors"

// A RepeatedInput repeats a text, and fails once a test has read far too much of it.
type RepeatedInput struct {
	Text      string
	BytesRead int
}

func (r *RepeatedInput) Read(p []byte) (int, error) {
	if r.BytesRead > 128<<20 {
		return 0, errors.New("read without a limit")
	}
	for i := range p {
		p[i] = r.Text[(r.BytesRead+i)%len(r.Text)]
	}
	r.BytesRead += len(p)
	return len(p), nil
}

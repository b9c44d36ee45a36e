//go:build linux

package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// A position is where a record is in the topic.
type position struct {
	Partition int32
	Offset    int64
}

// A job is a record whose write the brokers have acknowledged.
type job struct {
	position
	Key, Value string
	NotBefore  time.Time `json:",omitzero"`
}

// A letter is a record of the dead-letter topic.
type letter struct {
	position // of its job
	Value    string
	Built    time.Time // before it was written
}

// The values of delivery.Ack.
const (
	accept  = "accept"
	release = "release"
	reject  = "reject"
)

// A delivery is one time that a worker got a record. The worker writes it again at each step.
type delivery struct {
	position
	Serial int // in its journal
	Value  string
	Count  int32
	// The broker acquired the record between these.
	Asked, Received time.Time
	// The acknowledgement left after Sent, and its outcome was known before Settled.
	Ack           string    `json:",omitzero"`
	Sent, Settled time.Time `json:",omitzero"`
	Confirmed     bool      `json:",omitzero"`

	journal string
}

func (d delivery) String() string {
	const clock = "15:04:05.000"
	text := fmt.Sprintf("%s: delivery %d between %s and %s", d.journal, d.Count, d.Asked.Format(clock), d.Received.Format(clock))
	if d.Ack != "" {
		text += fmt.Sprintf(", %s at %s", d.Ack, d.Sent.Format(clock))
	}
	if d.Confirmed {
		text += ", confirmed by " + d.Settled.Format(clock)
	}
	return text
}

// The files of a run, besides the workers' journals, which are GROUP-N.journal.
const (
	jobsFile    = "jobs.jsonl"
	lettersFile = "letters.jsonl"
)

// appendLines appends values to a file as lines of JSON. It does not sync: only processes are killed.
func appendLines[T any](name string, values []T) error {
	var text bytes.Buffer
	for i := range values {
		if err := json.NewEncoder(&text).Encode(&values[i]); err != nil {
			return err
		}
	}
	f, err := os.OpenFile(name, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.Write(text.Bytes())
	return err
}

// readLines reads what appendLines wrote, without a last line that a kill has cut short.
func readLines[T any](name string) (values []T, _ error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	for line := range bytes.Lines(text[:bytes.LastIndexByte(text, '\n')+1]) {
		var v T
		if err := json.Unmarshal(line, &v); err != nil {
			return nil, fmt.Errorf("%s, line %d: %w", name, len(values)+1, err)
		}
		values = append(values, v)
	}
	return values, nil
}

// readHistory reads the files of a run for one group.
func readHistory(dir string, g group) (h *history, err error) {
	h = &history{group: g}
	if h.jobs, err = readLines[job](filepath.Join(dir, jobsFile)); err != nil {
		return nil, err
	}
	if g.ordered {
		if h.letters, err = readLines[letter](filepath.Join(dir, lettersFile)); err != nil {
			return nil, err
		}
	}
	journals, err := filepath.Glob(filepath.Join(dir, g.name+"-*.journal"))
	if err != nil {
		return nil, err
	}
	for _, name := range journals {
		steps, err := readLines[delivery](name)
		if err != nil {
			return nil, err
		}
		first := len(h.deliveries)
		for _, d := range steps {
			if d.journal = filepath.Base(name); first+d.Serial < len(h.deliveries) {
				h.deliveries[first+d.Serial] = d
			} else {
				h.deliveries = append(h.deliveries, d)
			}
		}
	}
	return h, nil
}

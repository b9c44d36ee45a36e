package filesink

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/moldau/moldau/connect"
)

// A commitLog is the directory in which the tasks of a connector agree on the files of one partition.
// It holds numbered commits, of which only the highest counts. To write a batch, a task
//
//  1. uploads its files to the log under names of its own, where no reader looks;
//  2. creates the next commit, which has those names, their final paths and the next offset;
//  3. lists the log, to see that its commit is the highest;
//  4. publishes the files;
//  5. removes all that is numbered up to its commit, except that.
//
// Step 2 decides: of two tasks that believe they have the partition, only one can create a number.
// Step 3 stops a task that is so far behind that step 5 of another has freed its number again. A task
// that opens the log repeats steps 3 to 5 for the highest commit, so a commit is published before the
// next is created. Steps 4 and 5 do no harm however late and often they are done.
type commitLog struct {
	store Store
	dir   string
	last  uint64 // the number of the highest commit, 0 if there is none
}

const commitVersion = 1

// A commit is stored as JSON.
type commit struct {
	Version int `json:"version"`
	// Next is the offset after the last record of the files. After a user has changed the offsets, it is
	// the new one, or -1 if the partition was reset.
	Next int64 `json:"next"`
	// TopicID is the topic of that offset. It is empty if that is not known.
	TopicID string `json:"topic_id,omitempty"`
	// Files are published in this order.
	Files []commitFile `json:"files"`
}

type commitFile struct {
	Staged string `json:"staged"` // a name in the log, which no other attempt uses
	Path   string `json:"path"`
}

var errFenced = errors.New("another task has written to the partition, which happens briefly after a rebalance; " +
	"if it persists, check that no other cluster runs a connector of this name on this directory")

const commitSuffix = ".commit"

func commitName(number uint64) string { return fmt.Sprintf("%020d%s", number, commitSuffix) }

// numberOf returns the number of a name in a log, or 0.
func numberOf(name string) uint64 {
	digits, _, _ := strings.Cut(name, ".")
	number, _ := strconv.ParseUint(digits, 10, 64)
	return number
}

func highestCommit(names []string) (highest uint64) {
	for _, name := range names {
		if number := numberOf(name); number > highest && name == commitName(number) {
			highest = number
		}
	}
	return highest
}

// stagedName returns the name for a file of the next commit.
func (l *commitLog) stagedName(token string, file int) string {
	return fmt.Sprintf("%020d.%s.%d.staged", l.last+1, token, file)
}

// open completes the highest commit and returns it. If there is none, the result's Next is -1.
func (l *commitLog) open(ctx context.Context) (*commit, error) {
	names, err := l.store.List(ctx, l.dir)
	if l.last = highestCommit(names); err != nil || l.last == 0 {
		return &commit{Next: -1}, err
	}
	name := path.Join(l.dir, commitName(l.last))
	content, err := l.store.Read(ctx, name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, connect.Retriable(errFenced)
	} else if err != nil {
		return nil, err
	}
	var c commit
	if err := json.Unmarshal(content, &c); err != nil || c.Version < 1 {
		return nil, fmt.Errorf("the commit %s is damaged; restore it, or remove it to resume at the consumer group's offset, which may repeat records", name)
	} else if c.Version > commitVersion {
		return nil, fmt.Errorf("the commit %s has version %d, which needs a newer Moldau", name, c.Version)
	}
	return &c, retryIfFenced(l.complete(ctx, l.last, &c))
}

// retryIfFenced is for a task that has no records yet, and so can open the log again.
func retryIfFenced(err error) error {
	if errors.Is(err, errFenced) {
		return connect.Retriable(err)
	}
	return err
}

// append does steps 2 to 5. After an error it can be called again with the same commit.
func (l *commitLog) append(ctx context.Context, c *commit) error {
	content, err := json.Marshal(c)
	if err != nil {
		return err
	}
	name := path.Join(l.dir, commitName(l.last+1))
	if err = l.store.Create(ctx, name, content); errors.Is(err, fs.ErrExist) {
		// It may be ours, from a request whose response was lost.
		var stored []byte
		if stored, err = l.store.Read(ctx, name); errors.Is(err, fs.ErrNotExist) || err == nil && !bytes.Equal(stored, content) {
			return errFenced
		}
	}
	if err == nil {
		err = l.complete(ctx, l.last+1, c)
	}
	if err == nil {
		l.last++
	}
	return err
}

// complete does steps 3 to 5.
func (l *commitLog) complete(ctx context.Context, number uint64, c *commit) error {
	names, err := l.store.List(ctx, l.dir)
	if err != nil {
		return err
	}
	if highestCommit(names) != number {
		return errFenced
	}
	slices.Sort(names)
	for _, f := range c.Files {
		if _, unpublished := slices.BinarySearch(names, f.Staged); !unpublished {
			continue
		}
		if err := l.store.Publish(ctx, path.Join(l.dir, f.Staged), f.Path); err != nil {
			return err
		}
	}
	for _, name := range names {
		if n := numberOf(name); n == 0 || n > number || name == commitName(number) {
			continue
		}
		if err := l.store.Remove(ctx, path.Join(l.dir, name)); err != nil {
			return err
		}
	}
	return nil
}

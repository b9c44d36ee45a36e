//go:build unix

package main

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"os"
	"strings"
)

// A basis is what a result holds for.
type basis struct {
	Commit    string `json:"commit"`
	Variables string `json:"variables,omitempty"` // such as DURATION=1m
}

// unknownCommit stands for a tree without git. Its changes cannot be seen, so it is new in each run.
var unknownCommit = "none+" + rand.Text()[:6]

// currentBasis names HEAD, with a hash of the uncommitted changes.
func currentBasis() (basis, error) {
	commit, err := git("rev-parse", "--short=10", "HEAD")
	if err != nil {
		return basis{Commit: unknownCommit, Variables: givenVariables()}, nil
	}
	changes, err := uncommittedChanges()
	if changes != "" {
		commit += fmt.Sprintf("+%.3x", sha256.Sum256([]byte(changes)))
	}
	return basis{Commit: commit, Variables: givenVariables()}, err
}

// uncommittedChanges describes the edits, and the new files that git does not ignore. It leaves out
// the new files in the root, which has no source, and where the output of this run may be growing.
func uncommittedChanges() (string, error) {
	changes, err := git("diff", "HEAD")
	if err != nil {
		return "", err
	}
	untracked, err := git("ls-files", "-z", "--others", "--exclude-standard", "*/*")
	for name := range strings.SplitSeq(untracked, "\x00") {
		if info, err := os.Lstat(name); err == nil {
			changes += fmt.Sprintln(name, info.Size(), info.ModTime().UnixNano())
		}
	}
	return changes, err
}

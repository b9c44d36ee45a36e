//go:build unix

package main

import (
	"cmp"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
)

// A suite that knows a shorter way to repeat its failure prints the command after this prefix.
const repeatPrefix = "repeat: "

// seedOf returns the value of SEED for a run of s, or nothing if the suite has several seeds or none.
func seedOf(s suite) string {
	seed := cmp.Or(os.Getenv("SEED"), s.seed)
	if seed == "random" {
		return strconv.Itoa(1 + rand.IntN(1_000_000))
	}
	return seed
}

// repeatCommands returns the commands that the log of a failed suite names, or else the one that runs it again.
func repeatCommands(s suite, log, variables, seed string) []string {
	var commands []string
	for line := range strings.Lines(log) {
		command, ok := strings.CutPrefix(strings.TrimSpace(line), repeatPrefix)
		if ok && !slices.Contains(commands, command) {
			commands = append(commands, command)
		}
	}
	if len(commands) > 0 {
		return commands
	}
	words := []string{"make suite NAME=" + s.name}
	if variables != "" {
		words = append(words, variables)
	}
	if seed != "" && !slices.Contains(strings.Fields(variables), "SEED="+seed) {
		words = append(words, "SEED="+seed)
	}
	return []string{strings.Join(words, " ")}
}

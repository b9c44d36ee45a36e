package virtual

import (
	"regexp"
	"runtime"
	"slices"
	"strings"
)

// A bubble is the number of a synctest bubble. Go reveals it only in the first line of a stack trace:
//
//	goroutine 7 [chan receive (durable), 2 minutes, synctest bubble 3]:
type bubble string

const noBubble bubble = ""

var header = regexp.MustCompile(`^goroutine \d+ \[([^,\]]+)[^\]]*, synctest bubble (\d+)`)

// goroutine is one that belongs to a bubble.
type goroutine struct {
	bubble bubble
	state  string // such as "running" or "select (durable)"
	stack  string // without the first line
}

func parseGoroutine(trace string) goroutine {
	first, stack, _ := strings.Cut(trace, "\n")
	match := header.FindStringSubmatch(first)
	if match == nil {
		return goroutine{bubble: noBubble}
	}
	return goroutine{bubble: bubble(match[2]), state: match[1], stack: stack}
}

func ownBubble() bubble {
	var trace [128]byte
	n := runtime.Stack(trace[:], false)
	return parseGoroutine(string(trace[:n])).bubble
}

// goroutines stops the world to list those of b.
func (b bubble) goroutines() (all []goroutine) {
	traces := make([]byte, 1<<20)
	n := runtime.Stack(traces, true)
	for n == len(traces) {
		traces = make([]byte, 4*len(traces))
		n = runtime.Stack(traces, true)
	}
	for trace := range strings.SplitSeq(string(traces[:n]), "\n\n") {
		if g := parseGoroutine(trace); g.bubble == b {
			all = append(all, g)
		}
	}
	return all
}

// letsTimePass reports whether g waits for something inside its bubble.
func (g goroutine) letsTimePass() bool { return strings.HasSuffix(g.state, "(durable)") }

// works reports whether g would go on if it got a processor.
func (g goroutine) works() bool {
	return slices.Contains([]string{"running", "runnable", "syscall", "preempted"}, g.state) || strings.HasPrefix(g.state, "GC ")
}

// describe prints each stack once.
func describe(goroutines []goroutine) string {
	var texts []string
	for _, g := range goroutines {
		texts = append(texts, "["+g.state+"]\n"+arguments.ReplaceAllString(g.stack, ""))
	}
	slices.Sort(texts)
	return strings.Join(slices.Compact(texts), "\n\n")
}

// arguments matches what differs between goroutines that are at the same place.
var arguments = regexp.MustCompile(`(?m)\([^()]*\)$| \+0x[0-9a-f]+$| in goroutine \d+$`)

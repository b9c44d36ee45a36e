package nodecmd

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
)

// TestPrefixed: whole lines, whatever the writes, and none without end.
func TestPrefixed(t *testing.T) {
	var out bytes.Buffer
	p := &prefixed{mu: new(sync.Mutex), w: &out, prefix: "node 1 | "}
	for _, part := range []string{"a", "b\nc", "\n\n", "d"} {
		if n, err := fmt.Fprint(p, part); n != len(part) || err != nil {
			t.Errorf("%q: %d, %v", part, n, err)
		}
	}
	if want := "node 1 | ab\nnode 1 | c\nnode 1 | \n"; out.String() != want {
		t.Errorf("%q, want %q", out.String(), want)
	}
	p.flush()
	p.flush()
	if want := "node 1 | d\n"; !strings.HasSuffix(out.String(), "\n"+want) || strings.Count(out.String(), want) != 1 {
		t.Errorf("%q at the end", out.String())
	}
	out.Reset()
	for range 3 {
		fmt.Fprint(p, strings.Repeat("x", lineMax))
	}
	if len(p.line) > lineMax || strings.Count(out.String(), "\n") != 1 {
		t.Errorf("%d bytes are kept, %d lines are written", len(p.line), strings.Count(out.String(), "\n"))
	}
}

func TestControllersTakeFreePorts(t *testing.T) {
	env := &command.Env{Dial: func(_ context.Context, _, address string) (net.Conn, error) {
		if address != remote.DevAddress(9096) && address != remote.DevAddress(65535) {
			return nil, syscall.ECONNREFUSED
		}
		conn, _ := net.Pipe()
		return conn, nil
	}}
	if got, err := controllerPorts(t.Context(), env, 9092, 3); err != nil || !slices.Equal(got, []int{9095, 9097, 9098}) {
		t.Errorf("%v, %v", got, err)
	}
	if got, err := controllerPorts(t.Context(), env, 65530, 3); err == nil {
		t.Errorf("controllers on %v, with only two free ports left", got)
	}
}

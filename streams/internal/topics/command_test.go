package topics_test

import (
	"context"
	"io"

	"github.com/moldau/moldau/internal/cli"
	"github.com/moldau/moldau/streams/internal/topics"
)

func init() {
	topics.RunCommand = func(ctx context.Context, out io.Writer, args ...string) int {
		p := cli.Program{Stdout: out, Stderr: out}
		return p.Main(ctx, args)
	}
}

package reassign

import (
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/cli/clitest"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/client/admin"
)

func TestProgress(t *testing.T) {
	for terminal, want := range map[bool]string{
		false: "0 of 2 moves done, 4.0 MiB left\nblocked, because broker 4 is down: t-1\n1 of 2 moves done, 1.0 MiB left, about 2s\n",
		true: "\r\x1b[K[                ] 0 of 2 moves done, 4.0 MiB left\r\x1b[Kblocked, because broker 4 is down: t-1\n" +
			"\r\x1b[K[========        ] 1 of 2 moves done, 2.0 MiB left, about 1s\r\x1b[K[============    ] 1 of 2 moves done, 1.0 MiB left, about 2s",
	} {
		synctest.Test(t, func(t *testing.T) {
			var out clitest.Buffer
			columns := 0
			if terminal {
				columns = 80
			}
			p := newMoveProgress(display.NewProgressBar(&out, columns))
			start := time.Now()
			first := admin.Move{Topic: "t", Bytes: 2 << 20, BytesLeft: 2 << 20}
			second := admin.Move{Topic: "t", Partition: 1, Bytes: 2 << 20, BytesLeft: 2 << 20}
			p.update(start, []admin.Move{first, second})
			clitest.AwaitDrawing()
			second.Blocked = "broker 4 is down"
			p.update(start.Add(time.Second), []admin.Move{second})
			clitest.AwaitDrawing()
			second.BytesLeft = 1 << 20
			p.update(start.Add(6*time.Second), []admin.Move{second})
			clitest.AwaitDrawing()
			if out.String() != want {
				t.Errorf("terminal %v:\n%q\nwant\n%q", terminal, out.String(), want)
			}
		})
	}
}

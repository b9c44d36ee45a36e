package peer

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
)

// A connection that takes bytes is kept, however long a frame takes: a snapshot of the metadata is one.
func TestALongFrameOnASlowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sender, receiver := net.Pipe()
		defer sender.Close()
		const size = 2 << 20
		go func() {
			defer receiver.Close()
			for range size / (64 << 10) {
				time.Sleep(time.Second)
				if _, err := io.CopyN(io.Discard, receiver, 64<<10); err != nil {
					return
				}
			}
		}()
		if err := write(sender, net.Buffers{make([]byte, 4), make([]byte, size-8), make([]byte, 4)}); err != nil {
			t.Error(err)
		}
	})
}

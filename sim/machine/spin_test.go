package machine

import (
	"io"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
)

// spinForASecond calls try without a pause until a second of virtual time has passed.
func spinForASecond(t *testing.T, try func()) {
	t.Helper()
	began := time.Now()
	for range spinLimit {
		try()
	}
	if took := time.Since(began); took != 0 {
		t.Errorf("the attempts below the limit took %v", took)
	}
	for range time.Second / spinDelay {
		try()
	}
	if took := time.Since(began); took < time.Second {
		t.Errorf("the attempts above the limit took only %v", took)
	}
}

func TestTimePassesWhileAClientDialsWithoutAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host := NewLoopback()
		spinForASecond(t, func() {
			if _, err := host.Dial(t.Context(), "tcp", "127.0.0.1:9092"); err == nil {
				t.Fatal("connected to a closed port")
			}
		})
	})
}

func TestTimePassesWhileAClientAsksWithoutAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host := NewLoopback()
		defer host.Close()
		l, err := host.Listen("tcp", "127.0.0.1:9092")
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			if server, err := l.Accept(); err == nil {
				_, _ = io.Copy(server, server)
			}
		}()
		client, err := host.Dial(t.Context(), "tcp", "127.0.0.1:9092")
		if err != nil {
			t.Fatal(err)
		}
		message := []byte{1}
		spinForASecond(t, func() {
			if _, err := client.Write(message); err != nil {
				t.Fatal(err)
			}
			if _, err := client.Read(message); err != nil {
				t.Fatal(err)
			}
		})
	})
}

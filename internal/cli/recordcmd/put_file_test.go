package recordcmd

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/cli/clitest"
	"github.com/moldau/moldau/internal/cli/display"
)

func TestPutFileProgress(t *testing.T) {
	path := filepath.Join(t.TempDir(), "input")
	if err := os.WriteFile(path, make([]byte, 4096), 0o600); err != nil {
		t.Fatal(err)
	}
	in, release, err := (&putFlags{file: path, fileGiven: true}).openInput(nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	synctest.Test(t, func(t *testing.T) {
		var out clitest.Buffer
		bar := display.NewProgressBar(&out, 80)
		if _, err := io.ReadFull(withProgress(in, bar), make([]byte, 1024)); err != nil {
			t.Fatal(err)
		}
		clitest.AwaitDrawing()
		bar.Close()
		bar.Set(2, 4, "too late")
		clitest.AwaitDrawing()
		if want := clitest.EraseLine + "[====            ] 1.0 KiB of 4.0 KiB" + clitest.EraseLine; out.String() != want {
			t.Errorf("%q, want %q", out.String(), want)
		}
	})
}

func TestPutPipeProgress(t *testing.T) {
	in, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	defer writer.Close()
	if _, err := writer.Write(make([]byte, 100)); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		var out clitest.Buffer
		bar := display.NewProgressBar(&out, 80)
		defer bar.Close()
		if _, err := io.ReadFull(withProgress(in, bar), make([]byte, 100)); err != nil {
			t.Fatal(err)
		}
		clitest.AwaitDrawing()
		if want := clitest.EraseLine + "100 B read"; out.String() != want {
			t.Errorf("%q, want %q", out.String(), want)
		}
	})
}

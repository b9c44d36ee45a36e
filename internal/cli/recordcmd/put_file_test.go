package cli

import (
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"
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
	var out lockedBuffer
	bar := &progressBar{w: &out, columns: 80, notBefore: time.Now().Add(time.Hour)} // the test draws
	if _, err := io.ReadFull(withProgress(in, bar), make([]byte, 1024)); err != nil {
		t.Fatal(err)
	}
	bar.draw()
	bar.close()
	bar.set(2, 4, "too late")
	bar.draw()
	if want := eraseLine + "[====            ] 1.0 KiB of 4.0 KiB" + eraseLine; out.String() != want {
		t.Errorf("%q, want %q", out.String(), want)
	}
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
	var out lockedBuffer
	bar := &progressBar{w: &out, columns: 80, notBefore: time.Now().Add(time.Hour)} // the test draws
	defer bar.close()
	if _, err := io.ReadFull(withProgress(in, bar), make([]byte, 100)); err != nil {
		t.Fatal(err)
	}
	bar.draw()
	if want := eraseLine + "100 B read"; out.String() != want {
		t.Errorf("%q, want %q", out.String(), want)
	}
}

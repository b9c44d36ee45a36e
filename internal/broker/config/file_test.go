package config

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/control/peer"
)

func inUTF16(text string, order binary.AppendByteOrder) string {
	var out []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		out = order.AppendUint16(out, unit)
	}
	return string(out)
}

func writeFile(t *testing.T, name, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func wantError(t *testing.T, err error, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("got error %v, want one with %q", err, part)
		}
	}
}

func TestPropertiesInAnyEncoding(t *testing.T) {
	const text = "broker.rack=Zürich\r\nnode.id=1"
	for name, content := range map[string]string{
		"UTF-8":                        text,
		"UTF-8 with a mark":            "\uFEFF" + text,
		"UTF-16LE":                     inUTF16("\uFEFF"+text, binary.LittleEndian),
		"UTF-16BE":                     inUTF16("\uFEFF"+text, binary.BigEndian),
		"Latin-1":                      "broker.rack=Z\xfcrich\nnode.id=1",
		"UTF-8 with a Latin-1 comment": text + "\n# gr\xfcn",
	} {
		got, err := settings.ReadProperties("f", []byte(content))
		if want := []settings.Entry{{Name: "broker.rack", Value: "Zürich", Where: "f:1"}, {Name: "node.id", Value: "1", Where: "f:2"}}; err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
	if got, err := settings.ReadProperties("f", []byte("\uFEFFa=1")); err != nil || !slices.Equal(got, []settings.Entry{{Name: "a", Value: "1", Where: "f:1"}}) {
		t.Errorf("a mark before the only line: %q, %v", got, err)
	}
	for _, content := range []string{inUTF16(text, binary.LittleEndian), inUTF16("\uFEFF"+text, binary.BigEndian) + "x"} {
		_, err := settings.ReadProperties("f", []byte(content))
		wantError(t, err, "save it as UTF-8")
	}
}

func TestDirectoryWithALatin1NameIsStillFound(t *testing.T) {
	root := t.TempDir()
	text := "node.id=1\nlog.dirs=" + filepath.ToSlash(root) + "/z\xfcrich"
	want := filepath.Join(root, "zürich")
	if got := newBroker(t, properties(t, text)).LogDirs[0]; got != want {
		t.Errorf("a new directory is %q, want %q", got, want)
	}
	// Only some file systems take a name that is not UTF-8; on the others none can exist.
	if old := filepath.Join(root, "z\xfcrich"); os.Mkdir(old, 0o700) == nil {
		want = old
	}
	if got := newBroker(t, properties(t, text)).LogDirs[0]; got != want {
		t.Errorf("an existing directory is %q, want %q", got, want)
	}
}

func TestFilesHaveALimit(t *testing.T) {
	atLimit := "node.id=1\n#" + strings.Repeat("x", settings.FileBytesMax-len("node.id=1\n#"))
	if entries, err := settings.LoadFile(writeFile(t, "a.properties", atLimit)); err != nil || len(entries) != 1 {
		t.Errorf("a file at the limit: %d entries, %v", len(entries), err)
	}
	large := writeFile(t, "b.properties", atLimit+"x")
	_, err := settings.LoadFile(large)
	wantError(t, err, "b.properties is larger than the limit of 4096 KiB")
	_, err = New([]settings.Entry{{Name: "config.providers", Value: "file"}, {Name: "node.id", Value: "${file:" + large + ":node.id}"}})
	wantError(t, err, "b.properties is larger than the limit of 4096 KiB")
	_, err = readSecret(writeFile(t, "secret", strings.Repeat("x", secretFileMax+1)))
	wantError(t, err, "secret is larger than the limit of 4 KiB")

	mebibyte := "${file:" + writeFile(t, "c", "k="+strings.Repeat("x", 1<<20)) + ":k}"
	_, err = New([]settings.Entry{{Name: "config.providers", Value: "file"}, {Name: "broker.rack", Value: strings.Repeat(mebibyte, 1000)}})
	wantError(t, err, "the resolved values exceed the limit of 4096 KiB")
}

func TestProblemsHaveALimit(t *testing.T) {
	var entries []settings.Entry
	for i := range 10_000 {
		entries = append(entries, settings.Entry{Name: fmt.Sprint("word", i)})
	}
	_, err := New(entries)
	wantError(t, err, "stopped checking after 50 problems")
	if lines := strings.Count(err.Error(), "\n"); lines != settings.ProblemsMax {
		t.Errorf("%d problems are listed", lines)
	}
}

func TestSecretSavedByPowerShell(t *testing.T) {
	want := peer.NewSecret().Text()
	got, err := readSecret(writeFile(t, "secret", inUTF16("\uFEFF"+want+"\r\n", binary.LittleEndian)))
	if err != nil || got.Text() != want {
		t.Errorf("the secret differs, or: %v", err)
	}
}

package manifest

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"
)

type sample struct {
	Name    string   `yaml:"name"`
	List    []string `yaml:"list,omitempty"`
	Configs Configs  `yaml:"configs,omitempty"`
}

func decodeSample(t *testing.T, text string) (s sample) {
	t.Helper()
	documents, err := new(Parser).Parse(Source{Name: "f", Text: text})
	if err == nil {
		err = Decode(documents[0].Of("sample"), "sample", &s)
	}
	if err != nil {
		t.Fatalf("%q: %v", text, err)
	}
	return s
}

func TestScalarsKeepTheirText(t *testing.T) {
	for _, text := range []string{"no", "010", "1e3", "1.0", "0x1F", "1_000", "12345678901234567890", "2026-01-02", "1:30", ".inf", "True"} {
		got := decodeSample(t, fmt.Sprintf("name: %s\nconfigs:\n  %[1]s: %[1]s", text))
		if got.Name != text || got.Configs[text] != text {
			t.Errorf("%s became %+v", text, got)
		}
	}
}

func TestOwnKeysWinOverMergedAndEarlierOverLater(t *testing.T) {
	got := decodeSample(t, "a: &a {x: a, y: a}\nb: &b {y: b, z: b}\nsample: {name: n, configs: {<<: [*a, *b], x: own}}")
	if want := (Configs{"x": "own", "y": "a", "z": "b"}); !maps.Equal(got.Configs, want) {
		t.Errorf("got %v, want %v", got.Configs, want)
	}
}

func TestAliasesAreBounded(t *testing.T) {
	text := "a0: &a0 [x]\n"
	for i := range 100 {
		text += fmt.Sprintf("a%d: &a%[1]d [*a%d, *a%[2]d]\n", i+1, i)
	}
	if _, err := new(Parser).Parse(Source{Name: "f", Text: text}); err == nil || !strings.Contains(err.Error(), "exceed the limit") {
		t.Errorf("got %v", err)
	}
}

func TestWrittenTextIsReadBack(t *testing.T) {
	pieces := []string{"a", " ", "\n", "\r", "\t", ":", "#", "<<", "null", "~", "no", "010", "'", `"`, `\`, "*", "---", "|", ",", "[", "?", "я", "😀", "\u0085", "\u2028", "\uFEFF", "\x00"}
	random := rand.New(rand.NewPCG(1, 2))
	for range 3000 {
		text := ""
		for range random.IntN(5) {
			text += pieces[random.IntN(len(pieces))]
		}
		want := sample{Name: text, List: []string{text}, Configs: Configs{text: text}}
		var written strings.Builder
		if err := (Object{{Key: "sample", Value: want}}).WriteYAML(&written); err != nil {
			t.Fatal(err)
		}
		if got := decodeSample(t, written.String()); !reflect.DeepEqual(got, want) {
			t.Fatalf("%q was written as %q and read as %q", text, written.String(), got)
		}
	}
}

func writeFiles(t *testing.T, files map[string]string) (dir string) {
	dir = t.TempDir()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestFilesAsPeopleSaveThem(t *testing.T) {
	const clean = "name: |\n  Zoë\n  two\n"
	crlf := strings.ReplaceAll(clean, "\n", "\r\n")
	wide, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune("\uFEFF"+crlf)))
	files := map[string]string{"bom.yaml": "\uFEFF" + clean, "crlf.yml": crlf, "below/UTF16.YAML": string(wide), "latin1.yaml": strings.Replace(clean, "ë", "\xeb", 1)}
	sources, err := ReadSources([]string{writeFiles(t, files)})
	if err != nil || len(sources) != len(files) {
		t.Fatalf("got %v, %v", sources, err)
	}
	for _, s := range sources {
		if got := decodeSample(t, s.Text).Name; got != "Zoë\ntwo\n" {
			t.Errorf("%s: got %q", s.Name, got)
		}
	}
}

func TestKubernetesVolumeIsReadOnce(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("symbolic links need a privilege")
	}
	dir := writeFiles(t, map[string]string{"..2026/a.yaml": "a", "..2026/team/b.yaml": "b", ".hidden.yaml": "x", "a.yaml~": "x", "README.md": "x"})
	for name, target := range map[string]string{"..data": "..2026", "a.yaml": "..data/a.yaml", "team": "..data/team", "loop": "."} {
		if err := os.Symlink(target, filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	got, err := ReadSources([]string{dir, filepath.Join(dir, "a.yaml")})
	want := []Source{{Name: filepath.Join(dir, "a.yaml"), Text: "a"}, {Name: filepath.Join(dir, "team", "b.yaml"), Text: "b"}}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v", got, err)
	}
}

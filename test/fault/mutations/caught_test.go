//go:build manual

package mutations

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestCaught(t *testing.T) {
	forEachMutation(t, func(t *testing.T, m mutation) {
		repeat := "repeat: make suite NAME=mutations PATCH=" + filepath.Base(t.Name())
		if output, err := runTest(t, m); err != nil {
			t.Fatalf("%s fails without the bug (%v):\n%s\n%s", m.test, err, output, repeat)
		}
		// A bug that does not compile fails too, but without this line.
		if output, err := runTest(t, m, "-overlay", writeOverlay(t, m)); !strings.Contains(output, "--- FAIL: "+m.test+" ") {
			t.Errorf("%s has not caught the bug (%v):\n%s\n%s", m.test, err, output, repeat)
		}
	})
}

func runTest(t *testing.T, m mutation, flags ...string) (string, error) {
	cmd := exec.CommandContext(t.Context(), "bash", "-c", `source tools/goflags.sh && go_test "$@"`, "go_test")
	cmd.Args = append(cmd.Args, flags...)
	cmd.Args = append(cmd.Args, "-run", "^"+m.test+"$", m.pkg)
	cmd.Dir = root
	cmd.Env = append(os.Environ(), m.variables...)
	output, err := cmd.CombinedOutput()
	return string(output), err
}

// writeOverlay returns the argument of go's -overlay that replaces the file of m.
func writeOverlay(t *testing.T, m mutation) string {
	dir := t.TempDir()
	mutated := filepath.Join(dir, "mutated.go")
	overlay := filepath.Join(dir, "overlay.json")
	text, err := json.Marshal(map[string]any{"Replace": map[string]string{m.file: mutated}})
	if err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string]string{mutated: m.source, overlay: string(text)} {
		if err := os.WriteFile(name, []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return overlay
}

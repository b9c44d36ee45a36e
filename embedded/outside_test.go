package embedded_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/test/harness/testclient"
)

func goCommand(t *testing.T, dir string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "GOWORK=off")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("go %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

// buildFlags returns the flags that this test was built with. Passing them on runs the other module
// under the race detector if this one is.
func buildFlags() []string {
	var flags []string
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if slices.Contains([]string{"-race", "-tags", "-trimpath"}, s.Key) {
				flags = append(flags, s.Key+"="+s.Value)
			}
		}
	}
	return flags
}

// A module outside the repository imports the package and runs twenty tests in parallel.
func TestRealOutsideModule(t *testing.T) {
	if testing.Short() {
		t.Skip("it compiles the broker again, for another module")
	}
	root, err := filepath.Abs("..")
	testclient.Must(t, err)
	read := func(name string) string {
		content, err := os.ReadFile(filepath.Join(root, name))
		testclient.Must(t, err)
		return string(content)
	}
	const module = "github.com/moldau/moldau"
	// It requires what the repository does, so that nothing has to be downloaded.
	mod := strings.Replace(read("go.mod"), "module "+module, "module example.com/outside", 1) +
		fmt.Sprintf("\nrequire %s v0.0.0\n\nreplace %[1]s => %q\n", module, root)
	dir := t.TempDir()
	testclient.Must(t, os.CopyFS(dir, os.DirFS("testdata/outside")))
	testclient.Must(t, os.WriteFile(filepath.Join(dir, "go.mod"), []byte(mod), 0o666))
	testclient.Must(t, os.WriteFile(filepath.Join(dir, "go.sum"), []byte(read("go.sum")), 0o666))

	args := append([]string{"test", "-v", "-count=1", "-vet=off", "-parallel=20"}, buildFlags()...)
	t.Log("go", args)
	out := goCommand(t, dir, args...)
	if passed := strings.Count(out, "--- PASS: TestParallel/"); passed != 20 {
		t.Errorf("%d tests passed, want 20:\n%s", passed, out)
	}
}

func TestRealProgramsDoNotLinkTesting(t *testing.T) {
	if slices.Contains(strings.Fields(goCommand(t, ".", "list", "-deps", ".")), "testing") {
		t.Error("package embedded depends on package testing")
	}
}

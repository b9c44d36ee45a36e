package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/cli/command"
)

// withoutData are the commands that print logs or a greeting, and so have no -o json.
var withoutData = []string{"moldau console", "moldau dev", "moldau registry serve", "moldau server", "moldau connect worker"}

// withoutLiveNames are the commands whose arguments are files or new names.
var withoutLiveNames = []string{"moldau debug dump-log", "moldau topic adopt", "moldau topic create", "moldau config check"}

// TestEveryCommand holds each command, including future ones, to what docs/reference/cli.md says of all.
func TestEveryCommand(t *testing.T) {
	aliases := map[string]string{"bootstrap-server": "brokers", "bootstrap-servers": "brokers", "replication-factor": "replicas"}
	root := newRootCommand(new(command.Env), nil)
	scripted := scriptedCommands(t, root)
	var visit func(cmd *cobra.Command)
	visit = func(cmd *cobra.Command) {
		for _, sub := range cmd.Commands() {
			visit(sub)
		}
		if cmd.HasSubCommands() {
			return
		}
		path := cmd.CommandPath()
		if !scripted[path] {
			t.Errorf("%s: no script in testdata runs it successfully", path)
		}
		if output := cmd.Flags().ShorthandLookup("o"); (output == nil || !strings.Contains(output.Usage, "json")) && !slices.Contains(withoutData, path) {
			t.Errorf("%s has no -o json; add an outputFlag", path)
		}
		if strings.Contains(cmd.Use, " ") && cmd.ValidArgsFunction == nil && !slices.Contains(withoutLiveNames, path) {
			t.Errorf("%s does not complete its arguments; set ValidArgsFunction", path)
		}
		if cmd.Name() == "rm" && cmd.Flags().Lookup("yes") == nil {
			t.Errorf("%s does not ask on a terminal; use askToDelete", path)
		}
		for alias, name := range aliases {
			if cmd.Flags().Lookup(alias) != cmd.Flags().Lookup(name) {
				t.Errorf("%s does not accept --%s for --%s", path, alias, name)
			}
		}
	}
	visit(root)
}

func TestSubcommandsAreListedByTheirNames(t *testing.T) {
	for name, newCommand := range subcommands(nil) {
		if got := newCommand(new(command.Env)).Name(); got != name {
			t.Errorf("%s is listed as %s", got, name)
		}
	}
}

var expectsSuccess = regexp.MustCompile(`^(exec|run|start|eventually|status 0) `)

// scriptedCommands returns the commands that a script, here or in cmd/moldau, expects to succeed.
func scriptedCommands(t *testing.T, root *cobra.Command) map[string]bool {
	here, _ := filepath.Glob("testdata/*/*.txtar")
	whole, _ := filepath.Glob("../../cmd/moldau/testdata/script/*.txtar")
	found := make(map[string]bool)
	for _, script := range append(here, whole...) {
		text, err := os.ReadFile(script)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			words := strings.Fields(line)
			at := slices.Index(words, "moldau")
			succeeds := expectsSuccess.MatchString(line)
			if !succeeds || at < 0 || slices.Contains(words, "--help") {
				continue
			}
			if cmd, _, err := root.Find(words[at+1:]); err == nil {
				found[cmd.CommandPath()] = true
			}
		}
	}
	return found
}

package cli

import (
	"cmp"
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
)

func newVersionCommand(env *command.Env) *cobra.Command {
	var output command.OutputFlag
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Print the version of this program",
		Args:  command.Args(0, 0, "no arguments"),
		RunE: command.Run(func(cmd *cobra.Command, _ []string) error {
			v := struct {
				Version string `json:"version"`
				Commit  string `json:"commit"`
				Go      string `json:"go"`
				OS      string `json:"os"`
				Arch    string `json:"arch"`
			}{env.Version, commit(buildInfo()), runtime.Version(), runtime.GOOS, runtime.GOARCH}
			if output.JSON() {
				return display.PrintJSON(env.Stdout, v)
			}
			_, err := fmt.Fprintf(env.Stdout, "moldau %s (commit %s, %s, %s/%s)\n", v.Version, v.Commit, v.Go, v.OS, v.Arch)
			return err
		}),
	}
	output.Add(cmd, "text", "json")
	return cmd
}

// BuildVersion returns the version of this binary: linked if the linker has set it, or else the
// module version that the go command recorded, or else "dev".
func BuildVersion(linked string) string { return moduleVersion(linked, buildInfo()) }

func moduleVersion(linked string, info *debug.BuildInfo) string {
	recorded := info.Main.Version
	if recorded == "(devel)" {
		recorded = ""
	}
	return cmp.Or(linked, strings.TrimPrefix(recorded, "v"), "dev")
}

func buildInfo() *debug.BuildInfo {
	if info, ok := debug.ReadBuildInfo(); ok {
		return info
	}
	return &debug.BuildInfo{}
}

// commit returns what a binary was built from. The go command records it for a build in a clone.
// After go install MODULE@VERSION, it is known only if the version contains it.
func commit(info *debug.BuildInfo) string {
	// The end of the version that Go gives a commit without a tag.
	pseudoVersion := regexp.MustCompile(`[-.]\d{14}-([0-9a-f]{12})$`)
	revision, dirty := "unknown", ""
	if m := pseudoVersion.FindStringSubmatch(info.Main.Version); m != nil {
		revision = m[1]
	}
	for _, s := range info.Settings {
		switch {
		case s.Key == "vcs.revision":
			revision = s.Value[:min(12, len(s.Value))]
		case s.Key == "vcs.modified" && s.Value == "true":
			dirty = ", modified"
		}
	}
	return revision + dirty
}

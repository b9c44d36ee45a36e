package nodecmd

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/control/peer"
)

// NewSecretCommand returns the command moldau secret.
func NewSecretCommand(env *command.Env) *cobra.Command {
	return command.Group("secret", "Manage the secret that authenticates the nodes of a cluster to each other", secretNew(env))
}

func secretNew(env *command.Env) *cobra.Command {
	var out string
	var output command.OutputFlag
	cmd := &cobra.Command{
		Use:   "new",
		Short: "Generate a cluster secret",
		Long: `Generate a cluster secret. Every node needs the same secret in a file that only its owner can read,
named by cluster.secret.file. Anyone who knows the secret can join the cluster as a node.`,
		Example: "  moldau secret new --out cluster.secret",
		Args:    command.Args(0, 0, "no arguments"),
		RunE: command.Run(func(*cobra.Command, []string) error {
			text := peer.NewSecret().Text() + "\n"
			if out == "" && output.JSON() {
				return display.PrintJSON(env.Stdout, map[string]string{"secret": strings.TrimSpace(text)})
			} else if out == "" {
				_, err := fmt.Fprint(env.Stdout, text)
				return err
			}
			if err := writeSecret(out, text); err != nil {
				return err
			}
			if abs, err := filepath.Abs(out); err == nil {
				out = abs
			}
			if output.JSON() {
				return display.PrintJSON(env.Stdout, map[string]string{"file": out})
			}
			_, err := fmt.Fprintf(env.Stderr, "The secret is in %s. Copy the file to every node and set:\n  cluster.secret.file=%s\nFor the key of a backup, set backup.key.file instead.\n", out, out)
			return err
		}),
	}
	cmd.Flags().StringVar(&out, "out", "", "file to create, readable only by its owner; standard output if not given")
	output.Add(cmd, "text", "json")
	_ = cmd.MarkFlagFilename("out")
	return cmd
}

// writeSecret creates the file, and removes it again if writing fails. It never overwrites a file,
// which may be the secret of a cluster.
func writeSecret(name, text string) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s already exists and may be the secret of a cluster; name another file with --out", name)
	}
	if err != nil {
		return fmt.Errorf("cannot create the secret file: %w; name another with --out", err)
	}
	_, err = f.WriteString(text)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return errors.Join(fmt.Errorf("cannot write the secret: %w", err), os.Remove(name))
	}
	return nil
}

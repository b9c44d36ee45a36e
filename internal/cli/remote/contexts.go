package remote

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/security/clientsec"
)

// contextsVersion is the format of the file of contexts. A reader rejects a later version and unknown
// fields, so that it never connects without a setting that the user asked for, nor drops one.
// Version 2 added settings and connect_url, and version 3 registry_url. A file is written with the
// lowest version that holds it.
const contextsVersion = 3

// ContextsFile is the user's file of named contexts.
type ContextsFile struct {
	Version  int                `json:"version"`
	Current  string             `json:"current,omitempty"`
	Contexts map[string]Context `json:"contexts"`

	path    string // "" if the environment names no directory for it
	exposed bool   // users other than its owner can read it
}

// A Context holds the addresses and the credentials of one cluster.
type Context struct {
	Brokers     []string           `json:"brokers"`
	Settings    clientsec.Settings `json:"settings,omitempty"`
	ConnectURL  string             `json:"connect_url,omitempty"`
	RegistryURL string             `json:"registry_url,omitempty"`
}

// contextsPath follows os.UserConfigDir, but reads the program's environment and not the process's, and
// honours XDG_CONFIG_HOME on every system.
func contextsPath(env *command.Env) string {
	base, below := "HOME", ".config"
	switch dir, _ := env.Getenv("XDG_CONFIG_HOME"); {
	case filepath.IsAbs(dir):
		base, below = "XDG_CONFIG_HOME", ""
	case runtime.GOOS == "windows":
		base, below = "APPDATA", ""
	case runtime.GOOS == "darwin":
		below = "Library/Application Support"
	}
	dir, _ := env.Getenv(base)
	if dir == "" {
		return ""
	}
	return filepath.Join(dir, below, "moldau", "contexts.json")
}

// LoadContexts reads the user's file of contexts. If there is none, the result is empty.
func LoadContexts(env *command.Env) (*ContextsFile, error) {
	file := &ContextsFile{Version: contextsVersion, path: contextsPath(env)}
	// Stat also fails if the home directory is not a directory or is inaccessible, as for a service.
	info, err := os.Stat(file.path)
	if err != nil {
		return file, nil
	}
	file.exposed = info.Mode().Perm()&0o044 != 0 && runtime.GOOS != "windows"
	text, err := os.ReadFile(file.path)
	if err != nil {
		return nil, fmt.Errorf("cannot read the contexts: %w; correct the file's permissions, or name the brokers with --brokers", err)
	}
	decoder := json.NewDecoder(bytes.NewReader(bytes.TrimPrefix(text, []byte("\xef\xbb\xbf"))))
	decoder.DisallowUnknownFields()
	err = decoder.Decode(file)
	switch {
	case file.Version > contextsVersion:
		return nil, fmt.Errorf("%s has version %d and this program reads version %d; upgrade moldau, or name the brokers with --brokers", file.path, file.Version, contextsVersion)
	case err != nil:
		return nil, fmt.Errorf("%s is not a valid file of contexts (%w); correct or remove it", file.path, err)
	}
	return file, nil
}

// Names returns the names of the contexts, sorted.
func (f *ContextsFile) Names() []string { return slices.Sorted(maps.Keys(f.Contexts)) }

// Find returns the context with the given name.
func (f *ContextsFile) Find(name string) (Context, error) {
	c, ok := f.Contexts[name]
	if !ok {
		return c, fmt.Errorf("context %q does not exist; list contexts with moldau ctx ls, or create it with moldau ctx add", name)
	}
	return c, nil
}

// Save replaces the file atomically with one that only its owner can read. If the file is a symbolic
// link, its target is replaced.
func (f *ContextsFile) Save() error {
	if f.path == "" {
		return errors.New("there is no directory for the contexts; set HOME or XDG_CONFIG_HOME")
	}
	f.Version = 1
	for _, c := range f.Contexts {
		if len(c.Settings) > 0 || c.ConnectURL != "" {
			f.Version = max(f.Version, 2)
		}
		if c.RegistryURL != "" {
			f.Version = 3
		}
	}
	path, err := filepath.EvalSymlinks(f.path)
	if errors.Is(err, fs.ErrNotExist) {
		path, err = f.path, os.MkdirAll(filepath.Dir(f.path), 0o700)
	}
	if err == nil {
		err = f.replace(path)
	}
	if err != nil {
		return fmt.Errorf("cannot save the contexts: %w; check the directory's permissions and free space, or set XDG_CONFIG_HOME", err)
	}
	return nil
}

func (f *ContextsFile) replace(path string) error {
	var text bytes.Buffer
	if err := display.PrintJSON(&text, f); err != nil {
		return err
	}
	return ReplacePrivateFile(path, text.Bytes())
}

// ReplacePrivateFile atomically writes a file that only its owner can read.
func ReplacePrivateFile(path string, content []byte) error {
	temp, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+"-*") // has mode 0600
	if err != nil {
		return err
	}
	defer os.Remove(temp.Name())
	_, err = temp.Write(content)
	if err := errors.Join(err, temp.Sync(), temp.Close()); err != nil {
		return err
	}
	return os.Rename(temp.Name(), path)
}

// ContextEnv is the variable that stands in for --context.
const ContextEnv = "MOLDAU_CONTEXT"

// CompleteContexts offers the names of the user's contexts.
func CompleteContexts(env *command.Env) cobra.CompletionFunc {
	return func(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		var offered []string
		if file, err := LoadContexts(env); err == nil {
			offered = slices.DeleteFunc(file.Names(), func(name string) bool { return slices.Contains(args, name) })
		}
		return offered, cobra.ShellCompDirectiveNoFileComp
	}
}

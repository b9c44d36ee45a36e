package connectcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/term"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/connect/rest"
)

// A connectorSpec is a connector as a user has described it, and the body of POST /connectors.
type connectorSpec struct {
	Name         string            `json:"name"`
	Config       map[string]string `json:"config"`
	InitialState string            `json:"initial_state,omitempty"`
}

// readConnector reads the arguments [FILE] [NAME=VALUE...]. Without any, it reads standard input.
func readConnector(ctx context.Context, env *command.Env, args []string) (spec connectorSpec, err error) {
	if len(args) == 0 {
		if f, ok := env.Stdin.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
			return spec, command.Usagef("missing argument; give a connector's file, or its settings as NAME=VALUE")
		}
		args = []string{"-"}
	}
	file := ""
	if _, err := os.Stat(args[0]); err == nil || !strings.Contains(args[0], "=") {
		file, args = args[0], args[1:]
	}
	overrides := map[string]string{}
	for _, arg := range args {
		name, value, ok := strings.Cut(arg, "=")
		if name = strings.TrimSpace(name); !ok || name == "" {
			return spec, command.Usagef("unexpected argument %q; only the first can be a file, and settings are written as NAME=VALUE", arg)
		}
		overrides[name] = value
	}
	if spec.Config = map[string]string{}; file != "" {
		if spec, err = readConnectorFile(ctx, env, file); err != nil {
			return spec, err
		}
	}
	maps.Copy(spec.Config, overrides)
	if spec.Name = strings.TrimSpace(spec.Config["name"]); spec.Name != "" {
		spec.Config["name"] = spec.Name
	}
	return spec, nil
}

func readConnectorFile(ctx context.Context, env *command.Env, file string) (spec connectorSpec, err error) {
	label, text, err := env.ReadText(ctx, file)
	if err != nil {
		return spec, err
	}
	switch ext := strings.ToLower(filepath.Ext(file)); {
	case ext == ".yaml" || ext == ".yml":
		spec, err = parseConnectorSettings(env, settings.ReadYAML, label, text)
	case ext == ".json" || strings.IndexAny(strings.TrimSpace(text), "{[") == 0:
		if spec, err = parseConnectorJSON([]byte(text)); err != nil {
			err = fmt.Errorf("%s is not a connector's JSON: %w", label, err)
		}
	default:
		spec, err = parseConnectorSettings(env, settings.ReadProperties, label, text)
	}
	if err != nil {
		return spec, err
	}
	if inner, set := spec.Config["name"]; set && spec.Name != "" && strings.TrimSpace(inner) != strings.TrimSpace(spec.Name) {
		return spec, fmt.Errorf("%s names the connector both %q and %q; remove one", label, spec.Name, inner)
	}
	if spec.Name != "" {
		spec.Config["name"] = spec.Name
	}
	return spec, nil
}

// parseConnectorSettings parses a connector's properties or YAML with read.
func parseConnectorSettings(env *command.Env, read func(name string, text []byte) ([]settings.Entry, error), label, text string) (connectorSpec, error) {
	entries, err := read(label, []byte(text))
	spec, places := connectorSpec{Config: map[string]string{}}, map[string]string{}
	nested := slices.ContainsFunc(entries, func(e settings.Entry) bool { return e.Name == "config.connector.class" })
	for _, e := range entries {
		if earlier, repeated := places[e.Name]; repeated {
			fmt.Fprintln(env.Stderr, display.SafeText(fmt.Sprintf("warning: %s: %s was already set at %s; the later value takes precedence", e.Where, e.Name, earlier)))
		}
		places[e.Name] = e.Where
		switch name, inside := strings.CutPrefix(e.Name, "config."); {
		case !nested:
			spec.Config[e.Name] = e.Value
		case inside:
			spec.Config[name] = e.Value
		case name == "name":
			spec.Name = e.Value
		case name == "initial_state":
			spec.InitialState = e.Value
		default:
			err = cmp.Or(err, fmt.Errorf("%s: %w", e.Where, rest.UnknownFieldError(name)))
		}
	}
	return spec, err
}

// parseConnectorJSON reads the body of POST /connectors or of PUT /connectors/NAME/config, or the
// response of GET /connectors/NAME.
func parseConnectorJSON(text []byte) (connectorSpec, error) {
	var fields map[string]json.RawMessage
	if err := rest.Unmarshal(text, &fields); err != nil {
		return connectorSpec{}, err
	}
	var req rest.CreateRequest
	if _, nested := fields["config"]; !nested {
		err := rest.Unmarshal(text, &req.Config)
		return connectorSpec{Config: req.Config.Values()}, err
	}
	err := rest.Unmarshal(text, &req)
	return connectorSpec{req.Name, req.Config.Values(), req.InitialState}, err
}

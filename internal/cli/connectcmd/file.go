package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/term"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/connect/rest"
)

// connectFileMax is the most that a worker accepts in a request.
const connectFileMax = 8 << 20

// A connectorSpec is a connector as a user has described it, and the body of POST /connectors.
type connectorSpec struct {
	Name         string            `json:"name"`
	Config       map[string]string `json:"config"`
	InitialState string            `json:"initial_state,omitempty"`
}

// readConnector reads the arguments [FILE] [NAME=VALUE...]. Without any, it reads standard input.
func (p *Program) readConnector(ctx context.Context, args []string) (spec connectorSpec, err error) {
	if len(args) == 0 {
		if f, ok := p.Stdin.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
			return spec, usagef("missing argument; give a connector's file, or its settings as NAME=VALUE")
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
			return spec, usagef("unexpected argument %q; only the first can be a file, and settings are written as NAME=VALUE", arg)
		}
		overrides[name] = value
	}
	if spec.Config = map[string]string{}; file != "" {
		if spec, err = p.readConnectorFile(ctx, file); err != nil {
			return spec, err
		}
	}
	maps.Copy(spec.Config, overrides)
	if spec.Name = strings.TrimSpace(spec.Config["name"]); spec.Name != "" {
		spec.Config["name"] = spec.Name
	}
	return spec, nil
}

func (p *Program) readConnectorFile(ctx context.Context, file string) (spec connectorSpec, err error) {
	label, text, err := p.readText(ctx, file)
	if err != nil {
		return spec, err
	}
	switch ext := strings.ToLower(filepath.Ext(file)); {
	case ext == ".yaml" || ext == ".yml":
		spec, err = p.specOfEntries(settings.ReadYAML(label, []byte(text)))
	case ext == ".json" || strings.IndexAny(strings.TrimSpace(text), "{[") == 0:
		if spec, err = parseConnectorJSON([]byte(text)); err != nil {
			err = fmt.Errorf("%s is not a connector's JSON: %w", label, err)
		}
	default:
		spec, err = p.specOfEntries(settings.ReadProperties(label, []byte(text)))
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

// readText returns the text of a file, or of standard input for "-", and its name for messages.
func (p *Program) readText(ctx context.Context, file string) (label, text string, err error) {
	label, in := "standard input", p.Stdin
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return "", "", fmt.Errorf("%w; check the path", err)
		}
		defer f.Close()
		label, in = file, f
	}
	var content []byte
	read := make(chan error, 1)
	go func() { // a read from a pipe or terminal cannot be cancelled
		var err error
		content, err = io.ReadAll(io.LimitReader(in, connectFileMax+1))
		read <- err
	}()
	select {
	case err = <-read:
	case <-ctx.Done():
		return "", "", ctx.Err()
	}
	if err == nil {
		text, err = settings.DecodeText(content)
	}
	switch {
	case len(content) > connectFileMax:
		return "", "", fmt.Errorf("%s is larger than the limit of %d MiB; check that it is the right file", label, connectFileMax>>20)
	case err != nil:
		return "", "", fmt.Errorf("cannot read %s: %w", label, err)
	case strings.TrimSpace(text) == "":
		return "", "", fmt.Errorf("%s is empty; --help shows what it should hold", label)
	}
	return label, text, nil
}

// specOfEntries makes a connector of the result of reading properties or YAML.
func (p *Program) specOfEntries(entries []settings.Entry, err error) (connectorSpec, error) {
	spec, places := connectorSpec{Config: map[string]string{}}, map[string]string{}
	nested := slices.ContainsFunc(entries, func(e settings.Entry) bool { return e.Name == "config.connector.class" })
	for _, e := range entries {
		if earlier, repeated := places[e.Name]; repeated {
			fmt.Fprintln(p.Stderr, safeText(fmt.Sprintf("warning: %s: %s was already set at %s; the later value takes precedence", e.Where, e.Name, earlier)))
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

package connectcmd

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
)

// callConnector is call for a route below a connector.
func callConnector(ctx context.Context, f *remote.REST, method, name, route string, body, result any) error {
	if name == "" || name == "." || name == ".." {
		return command.Usagef("%q is not the name of a connector", name)
	}
	err := f.Call(ctx, method, "/connectors/"+url.PathEscape(name)+route, body, result)
	if remote.HasStatus(err, http.StatusNotFound) {
		return &remote.ResponseError{Code: http.StatusNotFound, Message: fmt.Sprintf("connector %q does not exist; moldau connect ls lists the connectors", name)}
	}
	return err
}

func connectorNames(ctx context.Context, f *remote.REST) (names []string, err error) {
	err = f.Call(ctx, http.MethodGet, "/connectors", nil, &names)
	slices.Sort(names)
	return names, err
}

// completeConnectors offers the names of a worker's connectors.
func completeConnectors(f *remote.REST) cobra.CompletionFunc {
	return f.Complete(func(ctx context.Context) ([]string, error) { return connectorNames(ctx, f) })
}

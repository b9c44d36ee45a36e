package cli

import (
	"context"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/client/admin"
)

// connectorsFlag names the Connect worker whose connectors doctor and cluster health check.
type connectorsFlag struct{ url string }

func (c *connectorsFlag) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&c.url, "connect-url", "", "also check the connectors of this Connect worker (default $"+connectURLEnv+", or the context's; otherwise none)")
	_ = cmd.RegisterFlagCompletionFunc("connect-url", cobra.NoFileCompletions)
}

// reader returns what asks the worker, or nil if none is named: the default address of moldau
// connect may belong to another cluster. The brokers must have been resolved.
func (c *connectorsFlag) reader(brokers *clientFlags) func(context.Context) (admin.Connectors, error) {
	fromEnv, _ := brokers.p.getenv(connectURLEnv)
	if c.url == "" && brokers.connectURL == "" && (fromEnv == "" || brokers.secFlags.noEnv) {
		return nil
	}
	worker := &restFlags{
		p:        brokers.p,
		service:  connectService,
		url:      c.url,
		timeout:  brokers.timeout,
		context:  brokers.context,
		secFlags: brokers.secFlags,
		brokers:  brokers,
	}
	worker.service.flag = "connect-url"
	worker.secFlags.noPrompt = true
	return func(ctx context.Context) (connectors admin.Connectors, err error) {
		err = worker.call(ctx, http.MethodGet, admin.ConnectorsPath, nil, &connectors)
		return connectors, err
	}
}

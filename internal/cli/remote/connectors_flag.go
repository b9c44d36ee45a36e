package remote

import (
	"context"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/client/admin"
)

// ConnectorsFlag names the Connect worker whose connectors doctor and cluster health check.
type ConnectorsFlag struct{ url string }

// Add adds --connect-url to cmd.
func (c *ConnectorsFlag) Add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&c.url, "connect-url", "", "also check the connectors of this Connect worker (default $"+ConnectURLEnv+", or the context's; otherwise none)")
	_ = cmd.RegisterFlagCompletionFunc("connect-url", cobra.NoFileCompletions)
}

// Reader returns a function that fetches the worker's connectors, or nil if no worker is named: the
// default address of moldau connect may belong to another cluster. brokers must have been resolved.
func (c *ConnectorsFlag) Reader(brokers *Brokers) func(context.Context) (admin.Connectors, error) {
	worker := c.worker(brokers)
	if worker == nil {
		return nil
	}
	return func(ctx context.Context) (connectors admin.Connectors, err error) {
		err = worker.Call(ctx, http.MethodGet, admin.ConnectorsPath, nil, &connectors)
		return connectors, err
	}
}

func (c *ConnectorsFlag) worker(brokers *Brokers) *REST {
	fromEnv, _ := brokers.Env.Getenv(ConnectURLEnv)
	if c.url == "" && brokers.connectURL == "" && (fromEnv == "" || brokers.SecurityFlags.noEnv) {
		return nil
	}
	worker := &REST{
		Env:      brokers.Env,
		service:  ConnectService,
		url:      c.url,
		Timeout:  brokers.Timeout,
		context:  brokers.context,
		secFlags: brokers.SecurityFlags,
		brokers:  brokers,
	}
	worker.service.flag = "connect-url"
	worker.secFlags.NoPrompt = true
	return worker
}

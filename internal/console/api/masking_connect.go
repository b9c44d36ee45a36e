package api

import (
	"context"
	"net/http"

	"github.com/moldau/moldau/internal/console/mask"
	"github.com/moldau/moldau/internal/schema/jsontree"
)

// askConnect sends a request to Connect. A masked caller gets neither the errors of connectors nor
// their configs, which can have the password of the system that the records are from.
func (a *API) askConnect(ctx context.Context, c *call, req forwarded, template string) (*serviceResponse, error) {
	resp, err := a.connect.do(ctx, c, req)
	if err != nil || len(resp.body) == 0 {
		return resp, err
	}
	masked := len(policyOf(ctx)) > 0
	if (masked || a.cfg.ReadOnly) && resp.status < http.StatusMultipleChoices {
		if resp.body, err = maskConnectorConfigs(template, resp.body); err != nil {
			return nil, err
		}
	}
	if !masked {
		return resp, nil
	}
	const nestingMax = 100
	doc, err := jsontree.Parse(string(resp.body), jsontree.Options{NestingMax: nestingMax})
	if err != nil {
		return nil, statusErrorf(http.StatusBadGateway, "Connect's response is not JSON")
	}
	maskProse(doc, false)
	// A connector that fails to start has its trace in the message of a server error.
	if message := doc.Get("message"); message != nil && resp.status == http.StatusInternalServerError {
		maskProse(message, true)
	}
	resp.body = doc.Append(nil)
	return resp, nil
}

// maskProse keeps the types, which clients rely on. An object is never prose: it may be a connector named trace.
func maskProse(v *jsontree.Value, isProse bool) {
	if isProse && v.Kind == jsontree.String && v.Text != "" {
		v.Text = mask.Text
	}
	for i := range v.Items {
		item := &v.Items[i]
		maskProse(item, isProse && v.Kind == jsontree.Array || mask.IsConnectProse(item.Key))
	}
}

// Package web has the connectors that speak plain HTTP: [Sink] sends records to a URL, and [Webhook]
// writes the requests that it receives to a topic. docs/use/connect/http.md and webhook.md describe them.
package web

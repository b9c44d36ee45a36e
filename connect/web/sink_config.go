package web

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/httpsink"
)

// Sink sends the values of records to an HTTP server, at least once. It takes the class name and the
// settings of Confluent's HTTP sink.
var Sink = connect.Plugin{
	Class:    "io.confluent.connect.http.HttpSinkConnector",
	Doc:      "Sends the values of records to an HTTP server, singly or in batches, in order and at least once.",
	Settings: sinkSettings,
	Ignored:  httpsink.Ignored(unsupported, "reporter.bootstrap.servers", "retry.backoff.policy", "ssl.enabled"),
	NewSink:  newSink,
	Validate: func(_ context.Context, c *connect.Connector) error {
		_, err := newEndpoint(c)
		return err
	},
}

const (
	trustSetting = "https.ssl.truststore.location"
	// responseBytesMax is how much of a response is read. The rest is dropped with the connection.
	responseBytesMax = 64 << 10
)

var sinkSettings = slices.Concat(connect.Settings{
	{Name: "http.api.url", Required: true, Doc: "The URL. Its path and query can hold `${topic}` and `${key}`."},
	{Name: "request.method", OneOf: []string{"POST", "PUT", "PATCH"}, Default: "POST", Doc: "The method of requests."},
	{Name: "headers", Type: connect.SettingPassword, Doc: "Headers of every request, as `NAME:VALUE`, with `header.separator` between them."},
	{Name: "header.separator", Default: "|", Doc: "What separates the headers."},
	{Name: "auth.type", OneOf: []string{"NONE", "BASIC", "BEARER"}, Default: "NONE", Doc: "The authentication scheme."},
	{Name: "connection.user", Doc: "The user for `BASIC`."},
	{Name: "connection.password", Type: connect.SettingPassword, Doc: "The password for `BASIC`."},
	{Name: "bearer.token", Type: connect.SettingPassword, Doc: "The token for `BEARER`."},
	{Name: trustSetting, Doc: "A PEM file with the CA certificates to trust, instead of the system's."},
	{Name: "request.body.format", OneOf: []string{"string", "json"}, Default: "string",
		Doc: "With `string`, text and bytes are sent as they are and other values as JSON. With `json`, all values are sent as JSON."},
	{Name: "batch.max.size", Type: connect.SettingInt, Default: "1", Check: connect.AtLeast(1), Doc: "The most records in a request."},
	{Name: "batch.max.bytes", Type: connect.SettingInt, Default: "1048576", Check: connect.AtLeast(1), Doc: "The most bytes in a request's body. A larger record is sent alone."},
	{Name: "batch.json.as.array", Type: connect.SettingBoolean, Default: "true", Doc: "With `json`, whether the values are in an array. Only batches of one can do without."},
	{Name: "batch.prefix", Doc: "Text before the values. Here and in the next two, `\\n` stands for a line break."},
	{Name: "batch.suffix", Doc: "Text after the values."},
	{Name: "batch.separator", Default: ",", Doc: "With `string`, text between the values."},
	{Name: "behavior.on.null.values", OneOf: []string{"ignore", "log", "delete", "fail"}, Default: "ignore",
		Doc: "Whether a tombstone is skipped, logged and skipped, sent as a DELETE request, or handled as `errors.tolerance` says."},
	{Name: "retry.on.status.codes", Type: connect.SettingList, Default: "408,425,500-", Doc: "The statuses that are retried beside 429, as `503`, `500-504` or `500-`."},
	{Name: "http.connect.timeout.ms", Type: connect.SettingInt, Default: "30000", Check: connect.AtLeast(1), Doc: "How long connecting may take."},
	{Name: "http.request.timeout.ms", Type: connect.SettingInt, Default: "30000", Check: connect.AtLeast(1), Doc: "How long a request may take."},
	{Name: "consumer.override.max.poll.records", Type: connect.SettingInt, Default: "500", Check: connect.AtLeast(1),
		Doc: "The most records that are read at once. All are sent before the task commits or joins a rebalance, so lower it for a slow server."},
}, delivered.settings("accepts"), refused.settings("rejects"), httpsink.BackoffSettings)

// unsupported has the settings of Confluent's connector that do more than tune.
var unsupported = slices.Concat(httpsink.UnsupportedTLS("https."), []httpsink.Unsupported{
	{Name: "behavior.on.error", Harmless: []string{"fail"}, Advice: useDeadLetters},
	{Name: "batch.key.pattern", Advice: "a batch has consecutive records with the same URL"},
	{Name: "regex.patterns", Advice: "change values with transforms"},
	{Name: "regex.replacements", Advice: "change values with transforms"},
	{Name: "sensitive.headers", Advice: "put them in headers, which is masked too"},
	{Name: "oauth2.", Advice: "use auth.type=BEARER with a long-lived bearer.token"},
	{Name: "http.proxy.port", Harmless: []string{"0"}, Advice: useProxyVariables},
	{Name: "http.proxy.", Advice: useProxyVariables},
	{Name: "https.host.verifier.enabled", Harmless: []string{"true"}, Advice: "host names are always verified"},
})

const (
	useDeadLetters    = "set errors.tolerance=all and errors.deadletterqueue.topic.name to go on without the records that the server rejects"
	useProxyVariables = "set HTTPS_PROXY or HTTP_PROXY in the worker's environment"
)

// An endpoint is a sink's config in parsed form.
type endpoint struct {
	client  *httpsink.Client
	url     urlTemplate
	format  bodyFormat
	retried [][2]int // ranges of statuses, with both ends
}

func newEndpoint(c *connect.Connector) (*endpoint, error) {
	cfg := c.Config
	url, urlErr := parseURLTemplate(cfg)
	format, formatErr := newBodyFormat(cfg)
	retried, retriedErr := parseStatuses(cfg.List("retry.on.status.codes"))
	header, headerErr := requestHeader(cfg)
	client, clientErr := httpsink.NewClient(c, httpsink.Options{
		Header: header, TrustSetting: trustSetting, ResponseBytesMax: responseBytesMax,
		ConnectTimeout: cfg.Millis("http.connect.timeout.ms"), RequestTimeout: cfg.Millis("http.request.timeout.ms"),
	})
	err := errors.Join(httpsink.CheckUnsupported(cfg, sinkSettings, unsupported), urlErr, formatErr, retriedErr, headerErr, clientErr,
		delivered.check(cfg), refused.check(cfg))
	return &endpoint{client, url, format, retried}, err
}

func parseStatuses(list []string) ([][2]int, error) {
	const lowest, highest = 300, 599
	ranges := [][2]int{{http.StatusTooManyRequests, http.StatusTooManyRequests}}
	for _, text := range list {
		first, last, isRange := strings.Cut(text, "-")
		from, _ := strconv.Atoi(first)
		to, _ := strconv.Atoi(last)
		if !isRange {
			to = from
		} else if last == "" {
			to = highest
		}
		if from < lowest || to < from || to > highest {
			return nil, httpsink.Invalid("retry.on.status.codes", "%q is not a status or a range of them between %d and %d, such as 503, 500-504 or 500-", text, lowest, highest)
		}
		ranges = append(ranges, [2]int{from, to})
	}
	return ranges, nil
}

// headerName matches a token of RFC 9110.
var headerName = regexp.MustCompile("^[A-Za-z0-9!#$%&'*+.^_`|~-]+$")

// requestHeader never quotes a value in an error, because it can be a secret.
func requestHeader(cfg connect.Config) (http.Header, error) {
	header := http.Header{}
	if cfg["header.separator"] == "" {
		return nil, httpsink.Invalid("header.separator", "it must not be empty or white space")
	}
	for i, entry := range strings.Split(cfg["headers"], cfg["header.separator"]) {
		name, value, ok := strings.Cut(entry, ":")
		name, value = http.CanonicalHeaderKey(strings.TrimSpace(name)), strings.TrimSpace(value)
		switch {
		case strings.TrimSpace(entry) == "":
		case !ok || !headerName.MatchString(name) || strings.ContainsFunc(value, unicode.IsControl):
			return nil, httpsink.Invalid("headers", "header %d is not NAME:VALUE on one line", i+1)
		case slices.Contains([]string{"Host", "Content-Length", "Transfer-Encoding", "Connection"}, name):
			return nil, httpsink.Invalid("headers", "the connector sets %s itself; remove it", name)
		case strings.Contains(value, topicVariable) || strings.Contains(value, keyVariable):
			return nil, httpsink.Invalid("headers", "%s and %s can only be used in http.api.url", topicVariable, keyVariable)
		default:
			header.Add(name, value)
		}
	}
	credentials, err := authorization(cfg)
	if err == nil && credentials != "" && header.Get("Authorization") != "" {
		err = errors.New("headers has an Authorization header too; remove one of them")
	}
	if err != nil {
		return nil, httpsink.Invalid("auth.type", "%w", err)
	}
	if credentials != "" {
		header.Set("Authorization", credentials)
	}
	return header, nil
}

func authorization(cfg connect.Config) (string, error) {
	scheme, user, password, token := cfg["auth.type"], cfg["connection.user"], cfg["connection.password"], cfg["bearer.token"]
	switch {
	case scheme != "BASIC" && user+password != "":
		return "", fmt.Errorf("with %s, connection.user and connection.password would not be sent; choose BASIC, or remove them", scheme)
	case scheme != "BEARER" && token != "":
		return "", fmt.Errorf("with %s, bearer.token would not be sent; choose BEARER, or remove it", scheme)
	case scheme == "BASIC" && (user == "" || strings.Contains(user, ":")):
		return "", errors.New("BASIC needs a connection.user, without a colon")
	case scheme == "BEARER" && (token == "" || strings.ContainsFunc(token, unicode.IsControl)):
		return "", errors.New("BEARER needs a bearer.token, on one line")
	case scheme == "BASIC":
		return httpsink.BasicAuth(user, password), nil
	case scheme == "BEARER":
		return "Bearer " + token, nil
	}
	return "", nil
}

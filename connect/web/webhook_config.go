package web

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/httpsink"
	"github.com/moldau/moldau/connect/internal/tlsconfig"
	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/client/httpserver"
	"github.com/moldau/moldau/internal/connect/plugins"
)

// Webhook listens for HTTP requests and writes each as a record. It responds with success only once
// the record is stored. A sender that repeats a request writes it again.
var Webhook = connect.Plugin{
	Class:     "moldau.WebhookSourceConnector",
	Doc:       "Writes the body of each POST request to a topic, and responds once the record is stored.",
	Settings:  webhookSettings,
	NewSource: newWebhook,
	MaxTasks:  1,
	Validate: func(_ context.Context, c *connect.Connector) error {
		// The address and the certificate are not tried, because the task may run on another machine.
		return checkWebhook(c.Config)
	},
}

const (
	certificateSetting = "http.tls.certificate.file"
	keySetting         = "http.tls.key.file"
	hostsSetting       = "http.allowed.hosts"
)

var webhookSettings = connect.Settings{
	{Name: "topic", Required: true, Check: plugins.CheckTopic, Doc: "The topic to write to."},
	{Name: "http.listener", Default: "127.0.0.1:8090", Check: checkListener, Doc: "Where the task listens, as `HOST:PORT`. `0.0.0.0` means all interfaces."},
	{Name: "http.path", Default: "/", Check: checkPath, Doc: "The path that takes requests."},
	{Name: hostsSetting, Type: connect.SettingList, Doc: "Host names, beside localhost, under which requests may arrive over loopback, as from a proxy."},
	{Name: certificateSetting, Doc: "A PEM certificate chain, for HTTPS."},
	{Name: keySetting, Doc: "Its PEM private key."},
	{Name: "auth.token", Type: connect.SettingPassword, Doc: "A token that each request must have."},
	{Name: "auth.token.header", Default: "Authorization", Check: checkHeaderName, Doc: "The header with the token. In `Authorization`, it follows `Bearer`."},
	{Name: "auth.hmac.secret", Type: connect.SettingPassword, Doc: "A secret with which each request's body must be signed, by HMAC-SHA256."},
	{Name: "auth.hmac.header", Default: "X-Hub-Signature-256", Check: checkHeaderName,
		Doc: "The header with the signature, in hexadecimal or Base64, with or without `sha256=` before it."},
	{Name: "key.header", Check: checkHeaderName, Doc: "The request header that becomes the record's key. Without it, the key is null."},
	{Name: "record.headers", Type: connect.SettingList, Doc: "The request headers that become record headers."},
	{Name: "body.format", OneOf: []string{"bytes", "json"}, Default: "bytes",
		Doc: "With `json`, the body is parsed, so that transforms can use its fields. That needs another `value.converter`."},
	{Name: "max.body.bytes", Type: connect.SettingInt, Default: "1000000", Check: between(1, httpserver.BodyBytesMax),
		Doc: "The most bytes in a body with its key and record headers, up to 16 MiB. Keep it below the topic's `max.message.bytes`."},
	{Name: "max.waiting.requests", Type: connect.SettingInt, Default: "256", Check: between(1, 100_000),
		Doc: "The most requests that are being read or written at once. Others get 503."},
	{Name: "request.timeout.ms", Type: connect.SettingInt, Default: "30000", Check: between(1, 60_000),
		Doc: "How long a request may take to arrive and be stored, up to a minute."},
	{Name: "key.converter", Default: "org.apache.kafka.connect.storage.StringConverter", Doc: "The converter of keys."},
	{Name: "value.converter", Default: "org.apache.kafka.connect.converters.ByteArrayConverter", Doc: "The converter of values."},
}

func between(least, most int) func(string) error {
	return func(value string) error {
		if n, _ := strconv.Atoi(value); n < least || n > most {
			return fmt.Errorf("%s is out of range; it must be between %d and %d", value, least, most)
		}
		return nil
	}
}

func checkListener(address string) error {
	host, port, err := net.SplitHostPort(address)
	if n, portErr := strconv.ParseUint(port, 10, 16); err != nil || portErr != nil || n == 0 || host == "" {
		return fmt.Errorf("%q is not HOST:PORT; use 127.0.0.1:8090 for this machine alone, or 0.0.0.0:8090 for all interfaces", address)
	}
	return nil
}

func checkPath(path string) error {
	if !strings.HasPrefix(path, "/") || strings.ContainsAny(path, "?#") {
		return fmt.Errorf("%q is not a path, which starts with / and has no query", path)
	}
	return nil
}

func checkHeaderName(name string) error {
	if !headerName.MatchString(name) {
		return fmt.Errorf("%q is not the name of an HTTP header", name)
	}
	return nil
}

func checkWebhook(cfg connect.Config) error {
	var errs []error
	// An empty value takes neither the default nor the setting's Check, and as an address it would mean
	// all interfaces.
	for _, name := range []string{"http.listener", "http.path", "auth.token.header", "auth.hmac.header"} {
		if cfg[name] == "" {
			errs = append(errs, httpsink.Invalid(name, "it is empty; give it a value, or remove it to use the default"))
		}
	}
	// A provider's variable that resolves to nothing must not open the listener to everyone.
	for _, name := range []string{"auth.token", "auth.hmac.secret"} {
		if value, set := cfg[name]; set && value == "" {
			errs = append(errs, httpsink.Invalid(name, "it is empty; give it a value, or remove it to accept requests without one"))
		}
	}
	secret := []string{"Authorization", "Proxy-Authorization", "Cookie", cfg["auth.token.header"]}
	for _, setting := range []string{"key.header", "record.headers"} {
		for _, name := range cfg.List(setting) {
			if err := checkHeaderName(name); err != nil {
				errs = append(errs, httpsink.Invalid(setting, "%w", err))
			} else if slices.ContainsFunc(secret, func(s string) bool { return strings.EqualFold(s, name) }) {
				errs = append(errs, httpsink.Invalid(setting, "%s holds credentials, which every reader of the topic would see; remove it", name))
			}
		}
	}
	if (cfg[certificateSetting] == "") != (cfg[keySetting] == "") {
		errs = append(errs, httpsink.Invalid(keySetting, "HTTPS needs both %s and %s; set both or neither", certificateSetting, keySetting))
	}
	if cfg["body.format"] == "json" && cfg["transforms"] == "" && strings.Contains(cfg["value.converter"], "ByteArray") {
		errs = append(errs, httpsink.Invalid("body.format", "ByteArrayConverter cannot write parsed JSON; set value.converter=JsonConverter and value.converter.schemas.enable=false"))
	}
	return errors.Join(errs...)
}

// listen reads the certificate itself, because httpserver would not keep to the allowed directories.
func listen(c *connect.Connector) (net.Listener, error) {
	var secure *tls.Config
	if c.Config[certificateSetting] != "" {
		chain, chainErr := tlsconfig.ReadSetting(c, certificateSetting)
		key, keyErr := tlsconfig.ReadSetting(c, keySetting)
		if err := errors.Join(chainErr, keyErr); err != nil {
			return nil, err
		}
		pair, err := tls.X509KeyPair(chain, key)
		if err != nil {
			return nil, httpsink.Invalid(certificateSetting, "%w; both files must be PEM, the key unencrypted", err)
		}
		secure = &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12}
	}
	l, err := sockets.Listen("tcp", c.Config["http.listener"])
	if err != nil {
		return nil, httpsink.Invalid("http.listener", "%w; choose an address of this machine with a free port", err)
	}
	if secure != nil {
		l = tls.NewListener(l, secure)
	}
	return l, nil
}

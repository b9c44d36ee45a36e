package s3

import (
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/httpsink"
	"github.com/moldau/moldau/internal/base/s3client"
	"github.com/moldau/moldau/internal/connect/clients"
)

// awsHost matches the hosts of S3 itself. Other names below amazonaws.com, such as those of load
// balancers and API gateways, belong to AWS's customers.
var awsHost = regexp.MustCompile(`^(bucket\.vpce-[a-z0-9-]+\.s3\.[a-z]+(-[a-z]+)+-\d+\.vpce|s3(-fips|-accelerate|-external-1)?(\.dualstack)?([.-][a-z]+(-[a-z]+)+-\d+)?)\.amazonaws\.com(\.cn)?$`)

// withheldAdvice is for a request that was denied because it had no credentials.
const withheldAdvice = "the worker's own credentials are not sent to this " + urlSetting + "; set " + keySetting + " and " + secretSetting +
	", or add the URL to the worker's " + clients.AWSURLsSetting

// identityOf returns the connector's keys, or else the worker's identity. It returns nil, for
// anonymous requests, if the worker does not trust the endpoint: a server gets the session token, and
// can pass signed requests on to AWS.
func identityOf(cfg connect.Config, endpoint *url.URL) (*s3client.Identity, error) {
	switch key, secret := cfg[keySetting], cfg[secretSetting]; {
	case key != "" && secret != "":
		return s3client.Static(key, secret, cfg["aws.session.token"]), nil
	case key != "":
		return nil, httpsink.Invalid(secretSetting, "it is required with %s", keySetting)
	case secret != "":
		return nil, httpsink.Invalid(keySetting, "it is required with %s", secretSetting)
	case !workerTrusts(cfg, endpoint):
		return nil, nil
	}
	return s3client.Ambient(nil), nil
}

// workerTrusts reports whether an endpoint is AWS, or one that the worker's settings or environment name.
func workerTrusts(cfg connect.Config, endpoint *url.URL) bool {
	if endpoint.Scheme == "https" && awsHost.MatchString(strings.ToLower(endpoint.Hostname())) {
		return true
	}
	named := append(cfg.List(clients.WorkerAWSURLs), os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"))
	return slices.ContainsFunc(named, func(text string) bool {
		u, err := url.Parse(text)
		return err == nil && u.Scheme == endpoint.Scheme && strings.EqualFold(u.Host, endpoint.Host)
	})
}

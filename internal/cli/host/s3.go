package host

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/moldau/moldau/internal/base/s3client"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/storage/objstore"
	"github.com/moldau/moldau/internal/storage/objstore/s3store"
)

// OpenS3 is the config.S3Opener of this program. Its errors name the setting that is wrong.
func OpenS3(c config.RemoteS3) (objstore.Store, error) { return openS3(c, false) }

// OpenPatientS3 is OpenS3 for a command that one failed request would end.
func OpenPatientS3(c config.RemoteS3) (objstore.Store, error) { return openS3(c, true) }

func openS3(c config.RemoteS3, patient bool) (objstore.Store, error) {
	c, err := withAWSVariables(c)
	if err != nil {
		return nil, err
	}
	store, err := s3store.New(s3store.Config{
		Bucket:       c.Bucket,
		Prefix:       c.Prefix,
		Endpoint:     c.Endpoint,
		Region:       c.Region,
		PathStyle:    c.PathStyle,
		AccessKey:    c.AccessKey,
		SecretKey:    c.SecretKey,
		SessionToken: c.SessionToken,
		Encryption:   c.Encryption,
		KMSKey:       c.KMSKey,
		Patient:      patient,
	})
	switch {
	case errors.Is(err, s3client.ErrKeyWithoutKMS):
		return nil, errors.New("remote.storage.sse.kms.key.id: it needs remote.storage.sse=aws:kms")
	case errors.Is(err, s3client.ErrUnknownRegion):
		return nil, fmt.Errorf("remote.storage.region or AWS_REGION: %w", err)
	case err != nil:
		return nil, fmt.Errorf("remote.storage.url: %w", err)
	}
	return store, nil
}

// withAWSVariables checks the endpoint, and takes it and the region from the environment if the settings
// lack them, as AWS's tools do. Otherwise the credentials of another server would be used with AWS.
func withAWSVariables(c config.RemoteS3) (config.RemoteS3, error) {
	source := "remote.storage.endpoint"
	ignored := strings.EqualFold(os.Getenv("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"), "true")
	for _, name := range []string{"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"} {
		if c.Endpoint == "" && !ignored {
			c.Endpoint = os.Getenv(name)
			source = name
		}
	}
	endpoint, err := s3client.ParseEndpoint(c.Endpoint)
	if err != nil {
		return c, fmt.Errorf("%s: %w; the bucket belongs in remote.storage.url", source, err)
	}
	c.Region = cmp.Or(c.Region, s3client.RegionOf(endpoint), os.Getenv("AWS_REGION"))
	return c, nil
}

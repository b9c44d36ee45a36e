package nodecmd

import (
	"errors"
	"fmt"

	"github.com/moldau/moldau/internal/base/s3client"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/storage/objstore"
	"github.com/moldau/moldau/internal/storage/objstore/s3store"
)

// openS3 is the config.S3Opener of this program. Its errors name the setting that is wrong.
func openS3(c config.RemoteS3) (objstore.Store, error) {
	if _, err := s3client.ParseEndpoint(c.Endpoint); err != nil {
		return nil, fmt.Errorf("remote.storage.endpoint: %w; the bucket belongs in remote.storage.url", err)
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
	})
	switch {
	case errors.Is(err, s3client.ErrKeyWithoutKMS):
		return nil, errors.New("remote.storage.sse.kms.key.id: it needs remote.storage.sse=aws:kms")
	case errors.Is(err, s3client.ErrUnknownRegion):
		return nil, fmt.Errorf("remote.storage.region: %w", err)
	case err != nil:
		return nil, fmt.Errorf("remote.storage.url: %w", err)
	}
	return store, nil
}

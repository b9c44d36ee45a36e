package nodecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/host"
	"github.com/moldau/moldau/internal/storage/objstore"
)

// probeTimeout bounds all requests of config check to the bucket.
const probeTimeout = time.Minute

// checkBucket checks the settings of the bucket and, unless offline is set, tries every operation that a
// broker needs on it.
func checkBucket(ctx context.Context, remote *config.Remote, offline bool) error {
	store, err := remote.Open(host.OpenS3)
	if err != nil {
		return command.SettingsError(err)
	}
	if closer, ok := store.(io.Closer); ok {
		defer closer.Close()
	}
	if offline {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var errs []error
	for _, problem := range objstore.Probe(ctx, store) {
		errs = append(errs, fmt.Errorf("remote.storage.url=%s: %s", remote.URL, problem))
	}
	if errs == nil {
		return nil
	}
	return command.SettingsError(errors.Join(errs...))
}

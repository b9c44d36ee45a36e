package nodecmd

import (
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/devbucket"
	"github.com/moldau/moldau/internal/cli/command"
)

// prepareTiering sets up the bucket in dir, for --tiered or if an earlier run had one there.
func (f *devFlags) prepareTiering(dir string) (err error) {
	if !f.tiered && !devbucket.Exists(dir) {
		return nil
	}
	if f.data == "" && f.overridden("log.dirs") && !f.overridden("remote.storage.url") {
		return command.Usagef("--tiered: log.dirs would be kept on exit, but the bucket deleted; use --data instead of --override log.dirs")
	}
	f.tiering, err = devbucket.Prepare(dir, "moldau dev")
	return err
}

// bucketURL returns "" for a node without tiered storage.
func bucketURL(cfg *config.Broker) string {
	if !cfg.Remote.Enabled {
		return ""
	}
	return cfg.Remote.URL
}

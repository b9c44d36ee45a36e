package broker

import (
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/broker/server"
)

// NewInProcess is New for a node of an inproc.Cluster.
func NewInProcess(cfg *config.Broker, env inproc.Env) (*Broker, error) {
	return New(cfg, Deps{
		FS:           env.FS,
		Listen:       env.Listen,
		MayListen:    server.MayListen,
		Dial:         env.Dial,
		Logger:       env.Logger,
		OpenFilesMax: env.OpenFilesMax,
		NoReserve:    env.NoReserve,
	})
}

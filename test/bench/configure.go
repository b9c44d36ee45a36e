package main

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
)

// runConfigure sets the cluster-wide broker defaults given with -config. This lets one warmed-up
// broker be measured at several durability levels, its internal topics included.
func runConfigure(args []string) error {
	c := newConfig("configure")
	ctx, done, err := c.parse(args)
	if err != nil {
		return err
	}
	defer done()
	settings, err := topicSettings(c.topicConfig)
	if err != nil {
		return err
	}
	var changes []kadm.AlterConfig
	for name, value := range settings {
		changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: name, Value: value})
	}
	if len(changes) == 0 {
		return errors.New("nothing to set; pass -config name=value")
	}
	cl, err := c.client()
	if err != nil {
		return err
	}
	defer cl.Close()
	responses, err := kadm.NewClient(cl).AlterBrokerConfigs(ctx, changes)
	if err != nil {
		return err
	}
	for _, r := range responses {
		if r.Err != nil {
			return fmt.Errorf("setting %s: %w: %s", c.topicConfig, r.Err, r.ErrMessage)
		}
	}
	return nil
}

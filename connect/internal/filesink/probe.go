package filesink

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect"
)

// Probe finds out whether a sink can commit to a store, by doing each kind of request in the state
// directory. It removes the files that it has made.
func (c *Config) Probe(ctx context.Context, store Store) (err error) {
	name := path.Join(c.stateDir, "%probe."+rand.Text()) // no topic's directory, since % is escaped
	entry, staged, published := name+".entry", name+".staged", name+".published"
	if err := store.Create(ctx, entry, []byte("1")); err != nil {
		return err
	}
	defer func() {
		for _, name := range []string{entry, staged, published} {
			if removeErr := store.Remove(ctx, name); err == nil {
				err = removeErr
			}
		}
	}()
	if err := store.Create(ctx, entry, []byte("2")); err == nil {
		return errors.New("the server ignores If-None-Match, which keeps two tasks from writing the same records; use a server, or a version of it, that has conditional writes")
	} else if !errors.Is(err, fs.ErrExist) {
		return err
	}
	if _, err := store.Read(ctx, entry); err != nil {
		return err
	}
	if err := store.Upload(ctx, staged, io.NewSectionReader(strings.NewReader("1"), 0, 1)); err != nil {
		return err
	}
	if err := store.Publish(ctx, staged, published); err != nil {
		return err
	}
	_, err = store.List(ctx, c.stateDir)
	return err
}

// WarnOfOthers logs the connectors that have written one of a connector's topics to the same directory.
func (c *Config) WarnOfOthers(ctx context.Context, store Store, connector *connect.Connector) error {
	root := path.Dir(c.stateDir)
	names, err := store.List(ctx, root)
	if err != nil {
		return err
	}
	for _, name := range names {
		if name == path.Base(c.stateDir) || name == markersDir {
			continue
		}
		topics, err := store.List(ctx, path.Join(root, name))
		if err != nil {
			return err
		}
		for _, topic := range topics {
			if reads(connector.Config, topic) {
				connector.Logger.Warn("another connector has written this topic to the same topics.dir, so its records would be there twice; "+
					"set another topics.dir, or start at the other's offsets", "other", name, "topic", topic)
			}
		}
	}
	return nil
}

func reads(cfg connect.Config, topic string) bool {
	if pattern := cfg["topics.regex"]; pattern != "" {
		matches, _ := regexp.MatchString("^(?:"+pattern+")$", topic)
		return matches
	}
	return slices.Contains(cfg.List("topics"), topic)
}

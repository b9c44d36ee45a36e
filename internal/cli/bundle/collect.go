package bundle

import (
	"context"
	"fmt"
	"io"
	"reflect"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/internal/cli/remote"
)

// Options says what to collect.
type Options struct {
	Brokers  *remote.Brokers // its Timeout bounds each response
	Connect  *remote.REST    // nil for none
	Registry *sr.Client      // nil for none

	Nodes      []int32       // empty for all
	CPUProfile time.Duration // 0 for none
	BytesMax   int64         // of all files, before compression
	Version    string
}

// collector is the state of one Collect.
type collector struct {
	Options
	*archive
	// seed is a bootstrap address that responds as a broker, or else seedErr says why none does.
	seed    string
	seedErr error
	// connectors asks Connect only once.
	connectors func() (map[string]connector, error)
}

// Collect writes an archive to w. If ctx ends, the archive has what was collected until then. It fails
// only if it can reach nothing, or cannot write.
func Collect(ctx context.Context, w io.Writer, opts Options) (*Manifest, error) {
	seeds, _, err := opts.Brokers.Connection()
	if err != nil {
		return nil, err
	}
	c := &collector{Options: opts, archive: newArchive(w, &opts)}
	c.connectors = sync.OnceValues(func() (map[string]connector, error) { return c.readConnectors(ctx) })
	c.seed, c.seedErr = within(ctx, c.steps(2), func(ctx context.Context) (string, error) { return c.findSeed(ctx, seeds) })

	var collecting sync.WaitGroup
	collecting.Go(func() { c.collectCluster(ctx) })
	collecting.Go(func() { c.collectConnect(ctx) })
	collecting.Go(func() { c.collectRegistry(ctx) })
	clusterID := c.collectNodes(ctx, seeds)
	collecting.Wait()
	if len(c.manifest.Files) == 0 && c.seedErr != nil {
		return nil, fmt.Errorf("nothing could be collected: %w. A broker that waits for the quorum at its start has no port for clients yet; read its log on its machine", c.seedErr)
	}
	return c.close(clusterID)
}

func (c *collector) findSeed(ctx context.Context, seeds []string) (string, error) {
	client, err := c.Brokers.DialAny(ctx, seeds, nil)
	if err != nil {
		return "", err
	}
	defer client.Close()
	return client.OptValue(kgo.SeedBrokers).([]string)[0], nil
}

// steps returns the time for work that may wait in vain for n responses, one after the other.
func (c *collector) steps(n int) time.Duration { return time.Duration(n) * c.Brokers.Timeout }

// overdue is how long work has to return what it has, once its time is up.
const overdue = time.Second

// within runs work for a limited time. It abandons work that ignores its context, as a client does during
// the handshake with a hung node.
func within[T any](ctx context.Context, limit time.Duration, work func(context.Context) (T, error)) (none T, _ error) {
	if ctx.Err() != nil {
		return none, context.Cause(ctx)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("no response within %v; a node may hang, or need a longer --timeout", limit))
	defer cancel()
	var result T
	done := make(chan error, 1)
	go func() {
		var err error
		if result, err = work(ctx); err != nil && ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		done <- err
	}()
	select {
	case err := <-done:
		return result, err
	case <-ctx.Done():
	}
	select {
	case err := <-done:
		return result, err
	case <-time.After(overdue):
		return none, context.Cause(ctx)
	}
}

// withClient is within for work with a client of its own. A broker serves the requests of a connection in
// order, so in a shared client one that hangs would hold up the others.
func withClient[T any](ctx context.Context, c *collector, address string, limit time.Duration, work func(context.Context, *kgo.Client) (T, error)) (T, error) {
	return within(ctx, limit, func(ctx context.Context) (none T, _ error) {
		const overheadMax = 15 * time.Minute // franz-go's
		oneResponse := min(c.steps(1)+overdue, overheadMax)
		client, err := c.Brokers.NewClient(address, kgo.WithContext(ctx), kgo.RequestTimeoutOverhead(oneResponse))
		if err != nil {
			return none, err
		}
		defer client.Close()
		return work(ctx, client)
	})
}

// addJSON is add for a value. With an error, an empty value makes no file.
func (c *collector) addJSON(path string, value any, err error) {
	v := reflect.ValueOf(value)
	isList := v.Kind() == reflect.Slice || v.Kind() == reflect.Map
	if err != nil && (!v.IsValid() || v.IsZero() || isList && v.Len() == 0) {
		c.miss(path, err)
		return
	}
	if v.Kind() == reflect.Slice && v.IsNil() {
		value = []any{}
	}
	data, invalid := redactedJSON(value)
	if invalid != nil {
		err = invalid
	}
	c.add(path, data, err)
}

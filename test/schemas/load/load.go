package load

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/sr"
)

// patience limits every wait, and so the time to recover from a fault.
const patience = time.Minute

// Clients is how many write at the same time.
const Clients = 6

// A Load is the clients of two instances, with all that they were told.
type Load struct {
	instances [2]*sr.Client
	fail      context.CancelCauseFunc

	mu      sync.Mutex
	acked   map[int]registration // by id
	deleted map[int]bool         // ids whose deletion was attempted
}

type registration struct{ subject, name string }

// NewClient returns a client of one instance.
func NewClient(url string) *sr.Client {
	client, _ := sr.NewClient(sr.URLs(url), sr.HTTPClient(&http.Client{Timeout: patience})) // the options are valid
	return client
}

// SchemaNamed returns a schema that is compatible with all others of its kind, and equal to none.
func SchemaNamed(name string) sr.Schema {
	return sr.Schema{Schema: fmt.Sprintf(`{"type":"record","name":"R","fields":[{"name":%q,"type":"int","default":0}]}`, name)}
}

// Run runs faults while clients work. Then it asks the instance that restart returns for all that
// they were told, and returns how many ids that is.
func Run(ctx context.Context, urls [2]string, faults func(context.Context, *Load) error, restart func() (string, error)) (int, error) {
	running, stop := context.WithCancelCause(ctx)
	l := &Load{instances: [2]*sr.Client{NewClient(urls[0]), NewClient(urls[1])}, fail: stop, acked: map[int]registration{}, deleted: map[int]bool{}}
	var working sync.WaitGroup
	for i := range Clients {
		working.Go(func() { l.work(running, i) })
	}
	stop(faults(running, l))
	working.Wait()
	if err := context.Cause(running); err != context.Canceled {
		return 0, err
	}
	url, err := restart()
	if err != nil {
		return 0, err
	}
	return len(l.acked), l.verify(ctx, NewClient(url))
}

// work uses one instance for writes. Clients share their subjects, so they also race for versions.
func (l *Load) work(ctx context.Context, client int) {
	own, other := l.instances[client%2], l.instances[1-client%2]
	for n := 0; ctx.Err() == nil; n++ {
		r := registration{fmt.Sprint("s", n/5), fmt.Sprintf("c%d_%d", client, n)}
		doomed := n%10 == 9
		if doomed {
			r.subject = r.name
		}
		id, err := own.RegisterSchema(ctx, r.subject, SchemaNamed(r.name), -1, -1)
		if err != nil {
			l.tolerate(err, "registering "+r.name)
			time.Sleep(20 * time.Millisecond)
			continue
		}
		l.acknowledge(id, r, doomed)
		brief, cancel := context.WithTimeout(ctx, 200*time.Millisecond) // the other one may be paused
		s, err := other.SchemaByID(brief, id)
		cancel()
		if l.tolerate(err, fmt.Sprint("reading id ", id)); err == nil && s.Schema != SchemaNamed(r.name).Schema {
			l.fail(fmt.Errorf("id %d was acknowledged for %s, and is %s", id, r.name, s.Schema))
		}
		if doomed {
			_, _ = own.DeleteSubject(ctx, r.subject, sr.SoftDelete)
			_, _ = own.DeleteSubject(ctx, r.subject, sr.HardDelete)
		}
	}
}

// tolerate accepts the errors that a fault explains.
func (l *Load) tolerate(err error, doing string) {
	if e, ok := errors.AsType[*sr.ResponseError](err); ok && e.StatusCode < http.StatusInternalServerError {
		l.fail(fmt.Errorf("%s: %w", doing, err))
	}
}

func (l *Load) acknowledge(id int, r registration, doomed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if earlier, used := l.acked[id]; used {
		l.fail(fmt.Errorf("id %d was acknowledged for %s and for %s", id, earlier.name, r.name))
	}
	l.acked[id], l.deleted[id] = r, doomed
}

func (l *Load) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.acked)
}

// AwaitWrites waits for n more acknowledgements.
func (l *Load) AwaitWrites(ctx context.Context, n int) error {
	want := l.count() + n
	return await(ctx, "writes to go on", func() bool { return l.count() >= want })
}

func (l *Load) verify(ctx context.Context, fresh *sr.Client) error {
	all, err := fresh.AllSchemas(ctx)
	if err != nil {
		return err
	}
	stored := map[int]sr.SubjectSchema{}
	for _, s := range all {
		if _, twice := stored[s.ID]; twice {
			return fmt.Errorf("two versions have the id %d", s.ID)
		}
		stored[s.ID] = s
	}
	for id, r := range l.acked {
		if s, ok := stored[id]; (ok || !l.deleted[id]) && (s.Subject != r.subject || s.Schema.Schema != SchemaNamed(r.name).Schema) {
			return fmt.Errorf("id %d was acknowledged for %s in %s, and is now %+v", id, r.name, r.subject, s)
		}
	}
	return nil
}

// AwaitReady waits until an instance is ready.
func AwaitReady(ctx context.Context, url string) error {
	return await(ctx, url+" to be ready", func() bool { return get(url+"/readyz") == "ok\n" })
}

func await(ctx context.Context, what string, done func() bool) error {
	for deadline := time.Now().Add(patience); !done(); time.Sleep(2 * time.Millisecond) {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		} else if time.Now().After(deadline) {
			return fmt.Errorf("waited %v for %s", patience, what)
		}
	}
	return nil
}

// AwaitWriter returns which instance is the writer, once both are ready and agree.
func AwaitWriter(ctx context.Context, urls [2]string) (writer int, err error) {
	err = await(ctx, "one writer", func() bool {
		if get(urls[0]+"/readyz") != "ok\n" || get(urls[1]+"/readyz") != "ok\n" {
			return false
		}
		writers := 0
		for i, url := range urls {
			if strings.Contains(get(url+"/metrics"), "\nmoldau_registry_writer 1") {
				writer, writers = i, writers+1
			}
		}
		return writers == 1
	})
	return writer, err
}

// get returns the body of a response, or "".
func get(url string) string {
	resp, err := (&http.Client{Timeout: patience}).Get(url)
	if err != nil {
		return ""
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	return string(body)
}

package objstore

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/moldau/moldau/internal/base/checksum"
)

// probePrefix is the folder of scratch objects. Any of them may be deleted at any time.
const probePrefix = "probes/"

// ProbeKey returns a new key for a scratch object.
func ProbeKey() string { return probePrefix + strings.ToLower(rand.Text()) }

// A Problem is something that a store must be able to do, and cannot.
type Problem struct {
	Op Op
	// Err has the cause, such as a missing permission, and what to do.
	Err error
}

var problemTitles = [opCount]string{
	OpPut:      "cannot write objects",
	OpCreate:   "cannot create an object only if it is absent",
	OpGet:      "cannot read objects",
	OpGetRange: "cannot read a range of an object",
	OpList:     "cannot list objects",
	OpDelete:   "cannot delete objects",
}

// String returns the message for a person.
func (p Problem) String() string { return problemTitles[p.Op] + ": " + p.Err.Error() }

// Probe tries every operation of a store on scratch objects below probes/, and removes them. It
// returns one problem for each missing permission or feature. If the store cannot be reached, or
// rejects the credentials, that is the only problem.
func Probe(ctx context.Context, s Store) []Problem {
	p := &prober{store: s, folder: ProbeKey() + "/", content: []byte("This object tests access to the bucket. It may be deleted.\n")}
	err := p.put(ctx, "put", checksum.Of(p.content))
	if p.written = err == nil; !p.check(OpPut, err) && (!errors.Is(err, ErrDenied) || errors.Is(err, ErrCredentials)) {
		return p.problems
	}
	if p.written {
		p.check(OpPut, p.putDamaged(ctx))
		p.check(OpCreate, p.create(ctx))
	}
	if p.check(OpGet, p.get(ctx)) && p.written {
		p.check(OpGetRange, p.getRange(ctx))
	}
	listed := p.check(OpList, p.list(ctx))
	p.check(OpDelete, p.delete(ctx, listed))
	return p.problems
}

type prober struct {
	store    Store
	folder   string
	content  []byte
	written  bool // the object "put" exists
	problems []Problem
}

// check records an error, and reports whether there is none.
func (p *prober) check(op Op, err error) bool {
	if err != nil {
		p.problems = append(p.problems, Problem{Op: op, Err: err})
	}
	return err == nil
}

// misbehaved returns the error for a store that reports success and does something else.
func misbehaved(what string) error {
	return fmt.Errorf("%s; upgrade the server, bypass any cache or proxy before it, or use another store", what)
}

func (p *prober) put(ctx context.Context, name string, crc uint32) error {
	return p.store.Put(ctx, p.folder+name, io.NewSectionReader(bytes.NewReader(p.content), 0, int64(len(p.content))), crc)
}

func (p *prober) putDamaged(ctx context.Context) error {
	if p.put(ctx, "damaged", ^checksum.Of(p.content)) == nil {
		return misbehaved("the store has accepted an object with a wrong checksum")
	}
	return nil
}

func (p *prober) create(ctx context.Context) error {
	if err := p.store.Create(ctx, p.folder+"create", p.content); err != nil {
		return err
	}
	switch err := p.store.Create(ctx, p.folder+"create", p.content[1:]); {
	case err == nil:
		return misbehaved("the store has replaced an object although it was told not to")
	case !errors.Is(err, fs.ErrExist):
		return err
	}
	return nil
}

func (p *prober) get(ctx context.Context) error {
	content, err := p.store.Get(ctx, p.folder+"put", int64(len(p.content)))
	switch missing := errors.Is(err, fs.ErrNotExist); {
	case missing && !p.written:
		return nil
	case missing:
		return misbehaved("an object was not found after it was written")
	case err == nil && !bytes.Equal(content, p.content):
		return misbehaved("an object has other content than was written")
	}
	return err
}

func (p *prober) getRange(ctx context.Context) error {
	const from, to = 5, 17
	part := make([]byte, to-from)
	err := p.store.GetRange(ctx, p.folder+"put", from, part)
	if err == nil && !bytes.Equal(part, p.content[from:to]) {
		return misbehaved("the store has returned other bytes than were requested")
	}
	return err
}

func (p *prober) isListed(ctx context.Context) (found bool, err error) {
	err = p.store.List(ctx, p.folder, func(o Object) bool {
		found = o.Key == p.folder+"put"
		return !found
	})
	return found, err
}

func (p *prober) list(ctx context.Context) error {
	found, err := p.isListed(ctx)
	if err == nil && p.written && !found {
		return misbehaved("an object was not listed after it was written")
	}
	return err
}

func (p *prober) delete(ctx context.Context, verify bool) error {
	err := p.store.Delete(ctx, []string{p.folder + "put", p.folder + "create", p.folder + "damaged"})
	if err != nil || !verify {
		return err
	}
	found, err := p.isListed(ctx)
	if found {
		return misbehaved("an object was still listed after it was deleted")
	}
	return err
}

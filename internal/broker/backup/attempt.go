package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// slowPrepare is the duration from which a prepare step is repeated, so that what was produced
// meanwhile becomes segments and not tails.
const slowPrepare = 10 * time.Second

// An attempt is the coordinator's side of one try at a point.
type attempt struct {
	s       *Service
	request request // the fields that all steps share
	brokers []ids.NodeID
	history history
}

// attempt takes a point.
func (s *Service) attempt(ctx context.Context) (bucket.PointID, error) {
	a, err := s.prepare(ctx)
	if err != nil {
		return bucket.PointID{}, err
	}
	if err := a.cut(ctx); err != nil {
		return bucket.PointID{}, err
	}
	latest := a.request.Latest
	id := bucket.PointID{Number: a.request.Number, TimeMs: max(time.Now().UnixMilli(), a.history.lastMs+1)}
	s.setDoing("waiting for the controller")
	img, err := s.cfg.catchUp(ctx)
	if err != nil {
		return id, err
	}
	if pointID(img.Backup().Latest) != latest {
		return id, errRival
	}
	if err := a.runJobs(ctx, opWrite); err != nil {
		return id, err
	}
	entries, err := a.collect(ctx)
	if err != nil {
		return id, err
	}
	s.setDoing("writing the restore point to the bucket")
	point, err := s.assemble(ctx, id, img, entries)
	if err != nil {
		return id, err
	}
	if err := s.publish(ctx, a.history, point); err != nil {
		return id, err
	}
	s.history = a.history.after(id)
	return id, nil
}

var errRival = voidf("another broker has taken a restore point meanwhile")

// prepare returns an attempt for which little is left to upload, or no less than the time before.
func (s *Service) prepare(ctx context.Context) (*attempt, error) {
	for before := time.Duration(math.MaxInt64); ; {
		began := time.Now()
		a, err := s.begin(ctx)
		if err == nil {
			err = a.runJobs(ctx, opPrepare)
		}
		took := time.Since(began)
		if err != nil || took < slowPrepare || took > before-before/4 {
			return a, err
		}
		before = took
	}
}

// begin checks that a point can be taken, and has the metadata list the topics that it will cover.
func (s *Service) begin(ctx context.Context) (*attempt, error) {
	s.setDoing("waiting for the controller")
	img, err := s.cfg.catchUp(ctx)
	switch {
	case err != nil:
		return nil, err
	case img.CoordinatingBroker() != s.cfg.Node:
		return nil, voidf("broker %d no longer coordinates the backup", s.cfg.Node)
	case !img.HasTiering():
		return nil, fmt.Errorf("backups need %s %d; upgrade every node and run moldau cluster upgrade", metadata.VersionFeature, metadata.TieringVersion)
	case !img.Backup().Plan.IsZero():
		return nil, voidf("the cluster is still being restored")
	}
	if err := s.cfg.CheckOwner(); err != nil {
		return nil, err
	}
	if err := s.readHistory(ctx, img); err != nil {
		return nil, err
	}
	if img, err = s.listCovered(ctx, s.cfg.Image()); err != nil {
		return nil, err
	}
	a := &attempt{s: s, history: s.history}
	a.request = request{Attempt: rand.Uint64(), Offset: img.Offset, Latest: s.history.latest, Number: s.history.next}
	a.brokers, err = s.participants(img)
	return a, err
}

// participants returns the brokers that lead a partition, or may do so by the time of the cut.
func (s *Service) participants(img *metadata.Image) ([]ids.NodeID, error) {
	brokers := map[ids.NodeID]bool{}
	for b := range img.Brokers() {
		if b.Active() {
			brokers[b.ID] = true
		}
	}
	for t := range img.Topics() {
		if s.cfg.coverage(img, t).omitted != "" {
			continue
		}
		for i, p := range t.Partitions {
			if p.Leader == ids.NoNode {
				return nil, voidf("partition %s-%d has no leader; start a broker that has it, or set backup.enable=false for the topic", t.Name, i)
			}
			brokers[p.Leader] = true
		}
	}
	return slices.Sorted(maps.Keys(brokers)), nil
}

// each calls f for all brokers at once. The first error cancels the other calls, and is returned
// unless it is void and a later one is not.
func (a *attempt) each(ctx context.Context, f func(context.Context, ids.NodeID) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	errs := make([]error, len(a.brokers))
	var calls sync.WaitGroup
	for i, broker := range a.brokers {
		calls.Go(func() {
			if errs[i] = f(ctx, broker); errs[i] != nil {
				cancel(errs[i])
			}
		})
	}
	calls.Wait()
	for _, err := range errs {
		if err != nil && !isVoid(err) && !errors.Is(err, context.Canceled) {
			return err
		}
	}
	return context.Cause(ctx)
}

func (a *attempt) ask(ctx context.Context, broker ids.NodeID, step op) (response, error) {
	req := a.request
	req.Op = step
	return a.s.ask(ctx, broker, req)
}

// runJobs has all brokers take a step that uploads, and waits for them.
func (a *attempt) runJobs(ctx context.Context, step op) error {
	var mu sync.Mutex
	pending := map[ids.NodeID]int64{} // of the brokers that are busy
	note := func(broker ids.NodeID, resp response) {
		mu.Lock()
		defer mu.Unlock()
		a.s.pendingBytes.Add(resp.PendingBytes - pending[broker])
		pending[broker] = resp.PendingBytes
		if !resp.Busy {
			delete(pending, broker)
		}
		a.s.setDoing(fmt.Sprintf("waiting for the uploads of brokers %v; if their pending bytes do not fall, check the bucket, "+
			"the copy quota, and for hanging transactions", slices.Sorted(maps.Keys(pending))))
	}
	return a.each(ctx, func(ctx context.Context, broker ids.NodeID) error {
		defer note(broker, response{})
		for {
			resp, err := a.ask(ctx, broker, step)
			if err != nil || !resp.Busy {
				return err
			}
			note(broker, resp)
		}
	})
}

// cut closes all gates, and then has each broker read its end offsets and open its gate.
func (a *attempt) cut(ctx context.Context) error {
	all := func(ctx context.Context, step op) error {
		errs := make([]error, len(a.brokers))
		err := a.each(ctx, func(ctx context.Context, broker ids.NodeID) error {
			// A failure must not cancel the other requests, which open gates.
			_, errs[slices.Index(a.brokers, broker)] = a.ask(ctx, broker, step)
			return nil
		})
		return cmp.Or(append(errs, err)...)
	}
	a.s.setDoing("reading the end offsets")
	closed := all(ctx, opClose)
	return cmp.Or(closed, all(ctx, opCut))
}

// A contribution is an entry, and the broker that has sent it.
type contribution struct {
	entry
	from ids.NodeID
}

// collect fetches the entries of all brokers.
func (a *attempt) collect(ctx context.Context) ([]contribution, error) {
	var mu sync.Mutex
	var all []contribution
	err := a.each(ctx, func(ctx context.Context, broker ids.NodeID) error {
		req := a.request
		req.Op = opEntries
		for {
			resp, err := a.s.ask(ctx, broker, req)
			mu.Lock()
			for _, e := range resp.Entries {
				all = append(all, contribution{entry: e, from: broker})
			}
			mu.Unlock()
			if err != nil || !resp.Busy {
				return err
			}
			req.Skip += len(resp.Entries)
		}
	})
	return all, err
}

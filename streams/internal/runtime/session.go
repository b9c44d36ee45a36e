package runtime

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/streams/internal/cluster"
	"github.com/moldau/moldau/streams/internal/disk"
	"github.com/moldau/moldau/streams/internal/fetch"
	"github.com/moldau/moldau/streams/internal/group"
	"github.com/moldau/moldau/streams/internal/produce"
	"github.com/moldau/moldau/streams/internal/state"
	"github.com/moldau/moldau/streams/internal/watermark"
)

const (
	// stopTimeout is how long the last commit may take.
	stopTimeout = 10 * time.Second
	// leaveTimeout is how long aborting and leaving the group may take after that.
	leaveTimeout = 2 * time.Second
)

// session is an instance's work on one layout of its topics.
type session struct {
	*Instance
	// stop asks for a last commit and an orderly end. ctx ends everything at once: on an error,
	// which fail reports, or when the stop takes too long.
	stop       context.Context
	ctx        context.Context
	fail       context.CancelCauseFunc
	restart    context.CancelCauseFunc // ends stop, so that another session follows
	background sync.WaitGroup
	clients    []*kgo.Client

	client  *kgo.Client // for fetches and lookups
	layout  *layout
	fetcher *fetch.Fetcher
	globals map[string]state.Backend
	member  *group.Member
	mark    atomic.Pointer[watermark.Mark] // the newest, or nil

	unused map[disk.Partition]time.Time // since when no task has used a local partition

	slow     map[group.TaskID]time.Time // when a task last held up a transaction
	recovery *cluster.Wait              // from a rollback to the next commit
}

// runSession returns why the session has ended.
func (in *Instance) runSession(ctx context.Context) error {
	s := &session{Instance: in, globals: map[string]state.Backend{}, unused: map[disk.Partition]time.Time{}}
	s.slow = map[group.TaskID]time.Time{}
	stop, restart := context.WithCancelCause(ctx)
	defer restart(nil)
	s.stop, s.restart = stop, restart
	s.ctx, s.fail = context.WithCancelCause(context.WithoutCancel(ctx))
	s.spawn(s.limitStop)

	err := s.start()
	switch {
	case err != nil:
	case s.cfg.TableView:
		err = s.serveTableView()
	default:
		err = s.runProcessors()
	}
	s.fail(err)
	s.background.Wait()
	s.close()
	return context.Cause(s.ctx)
}

// spawn runs fn in the background. Its error ends the session.
func (s *session) spawn(fn func(context.Context) error) {
	s.background.Go(func() {
		if err := fn(s.ctx); err != nil {
			s.fail(err)
		}
	})
}

var errStopTimeout = fmt.Errorf("the last commit did not finish within %v", stopTimeout)

func (s *session) limitStop(ctx context.Context) error {
	select {
	case <-s.stop.Done():
	case <-ctx.Done():
	}
	if err := cluster.Sleep(ctx, stopTimeout); err != nil {
		return err
	}
	return errStopTimeout
}

func (s *session) newClient() (*kgo.Client, error) {
	client, err := kgo.NewClient(s.cfg.Client...)
	if err != nil {
		return nil, cluster.Fatal(fmt.Errorf("the client options are not valid: %w", err))
	}
	s.clients = append(s.clients, client)
	return client, nil
}

// start prepares the topics, loads the global tables and begins to join the group.
func (s *session) start() (err error) {
	if s.client, err = s.newClient(); err != nil {
		return err
	}
	if s.layout, err = s.prepare(); err != nil {
		return err
	}
	if err := s.checkCluster(); err != nil {
		return err
	}
	s.spawn(func(ctx context.Context) error {
		s.restart(s.watchLayout(ctx))
		return nil
	})
	s.spawn(s.watchPatterns)
	if err := s.startGlobals(); err != nil || s.cfg.TableView {
		return err
	}
	s.fetcher = s.newFetcher(s.client, s.cfg.share(fetchShare))
	s.spawn(s.fetcher.Run)
	s.spawn(s.followWatermarks)

	groupClient, err := s.newClient()
	if err != nil {
		return err
	}
	s.member = group.NewMember(s.ctx, group.Config{
		Client: groupClient, Group: s.cfg.App, InstanceID: s.id, Address: s.cfg.Advertise, Started: s.started,
		SessionTimeout: s.cfg.SessionTimeout, Standbys: s.cfg.Standbys, Rack: s.cfg.Rack, Topology: s.layout.summary,
		Logger: s.log, State: s.localState, Led: s.fenceVanished,
	})
	s.spawn(s.member.Run)
	return nil
}

// checkCluster removes local state that is from another cluster.
func (s *session) checkCluster() error {
	id, err := cluster.ID(s.stop, s.log, s.client)
	if err != nil {
		return err
	}
	wiped, err := s.local.UseCluster(id)
	if wiped {
		s.log.Warn("the local state is from another cluster, as after a restore; rebuilding it from the topics", "cluster", id)
	}
	return err
}

// runProcessors runs one processor after the other, until one cannot be followed by another.
func (s *session) runProcessors() error {
	for pause := time.Duration(0); ; {
		began := time.Now()
		err := s.process()
		switch {
		case cluster.Permanent(err), errors.Is(err, disk.ErrDamaged):
			return err
		case s.stop.Err() != nil && err != nil:
			s.log.Warn("stopping without a last commit; the records since the one before will be processed again", "err", err)
			return err
		case s.stop.Err() != nil:
			return context.Cause(s.stop)
		case s.ctx.Err() != nil:
			return err
		}
		s.Metrics.Recoveries.Add(1)
		s.noteRollback(err)
		s.log.Warn("rolling back to the last commit", "err", err)
		// Back off while processors keep failing at once.
		if pause = min(2*pause+50*time.Millisecond, 2*time.Second); time.Since(began) > 5*time.Second {
			pause = 0
		}
		if err := cluster.Sleep(s.stop, pause); err != nil {
			return err
		}
	}
}

// close aborts what is not committed, so that readers need not wait for the transaction's timeout,
// and leaves the group. If the brokers cannot be reached, their timeouts do both.
func (s *session) close() {
	if s.member != nil {
		ctx, cancel := context.WithTimeout(context.Background(), leaveTimeout)
		defer cancel()
		if err := errors.Join(s.fenceSelf(ctx), s.member.Leave(ctx)); err != nil {
			s.log.Warn("cannot leave the group; the tasks move when the session times out", "err", err)
		}
	}
	for _, client := range s.clients {
		client.Close()
	}
}

func (s *session) fenceSelf(ctx context.Context) error {
	if !s.cfg.ExactlyOnce {
		return nil
	}
	return produce.Fence(ctx, s.client, s.transactionalID(s.id))
}

// fenceVanished aborts the open transactions of instances that are not in the group. Until they
// end, nobody can take over their tasks or read past their output. It only saves waiting for the
// transaction timeout: an instance outside of the group cannot commit offsets anyway.
func (s *session) fenceVanished(ctx context.Context, members []string) {
	if !s.cfg.ExactlyOnce {
		return
	}
	vanished := func(transactionalID string) bool {
		instance, ok := strings.CutPrefix(transactionalID, s.transactionalID(""))
		// The rest is longer if the ID belongs to an application whose name starts with this one's.
		return ok && len(instance) == len(s.id) && !strings.Contains(instance, "-") && !slices.Contains(members, instance)
	}
	ctx, cancel := context.WithTimeout(ctx, s.transactionTimeout())
	defer cancel()
	err := cluster.Retry(ctx, s.log, "look for transactions of vanished instances", func() error {
		fenced, err := produce.FenceOpen(ctx, s.client, vanished)
		for _, id := range fenced {
			s.log.Info("aborted the transaction of an instance that has left the group", "transactional_id", id)
		}
		return err
	})
	if cluster.Permanent(err) {
		s.log.Warn("cannot abort the transactions of vanished instances; a failover waits for their timeout", "err", err)
	}
}

func (s *session) transactionTimeout() time.Duration { return s.cfg.TransactionTimeout }

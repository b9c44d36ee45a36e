package disks

import (
	"context"
	"log/slog"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/replica"
	"github.com/moldau/moldau/internal/kafka/balance"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
)

const (
	// A round follows the last after roundPause, and after roundPausePerLog more for each replica,
	// which bounds the share of a processor that rounds take.
	roundPause       = time.Second
	roundPausePerLog = 500 * time.Microsecond

	// No move to a directory begins while queuedMax moves or queuedBytesMax wait for it, because a
	// log is not compacted from when its move begins.
	queuedMax      = 128
	queuedBytesMax = 1 << 30

	// stuckWarningInterval limits how often the log says that a directory is stuck.
	stuckWarningInterval = time.Hour
)

// Deps are the parts of the broker that a Keeper works with.
type Deps struct {
	Store  *log.Store
	Mover  *replica.Mover
	Config func() *config.Broker
	// InSync reports whether this broker's replica of a partition is in the ISR.
	InSync func(replica.PartitionKey) bool
	// StandsIn reports whether a replica takes the place of one that a leaderless partition waits for.
	StandsIn func(ids.TopicPartition) bool
	Logger   *slog.Logger
}

// A Keeper looks after the disks of one broker. It is safe for concurrent use.
type Keeper struct {
	deps Deps

	// turn has a token while somebody uses the surveyor and the history. That may wait for a disk,
	// so others must be able to give up.
	turn     chan struct{}
	surveyor *log.Surveyor
	history  history

	last     atomic.Pointer[outcome]
	refusals atomic.Pointer[map[string]string] // see balance.StuckField
	warned   map[string]time.Time              // by directory; owned by Run
}

// outcome is what a round leaves for those who must not wait for a disk.
type outcome struct {
	reports  []balance.DirReport
	pressure balance.Reason
	// The directories that new replicas should avoid, and those that arriving ones should.
	pressed, cramped []string
}

// NewKeeper returns a Keeper that moves nothing until Run is called.
func NewKeeper(deps Deps) *Keeper {
	k := &Keeper{deps: deps, turn: make(chan struct{}, 1), surveyor: log.NewSurveyor(deps.Store), warned: map[string]time.Time{}}
	k.history.replicas = map[replica.PartitionKey]*tracked{}
	k.last.Store(&outcome{})
	k.refusals.Store(new(map[string]string))
	return k
}

// Run measures, plans and starts moves until ctx ends.
func (k *Keeper) Run(ctx context.Context) {
	for {
		v := k.look(ctx, "", true)
		if v == nil {
			return
		}
		k.cancelMoves(v)
		k.startMoves(ctx, v)
		k.freeSpace(v)
		k.publish(v)
		select {
		case <-ctx.Done():
			return
		case <-time.After(roundPause + time.Duration(len(v.replicas))*roundPausePerLog):
		}
	}
}

// look returns a planned view, or nil if ctx ends first. With record, its sizes go into the history.
func (k *Keeper) look(ctx context.Context, alsoDrain string, record bool) *view {
	select {
	case k.turn <- struct{}{}:
		defer func() { <-k.turn }()
	case <-ctx.Done():
		return nil
	}
	cfg := k.deps.Config() // before the survey: a directory that is drained by then gets no more logs
	surveys := k.surveyor.Survey()
	v := newView(time.Now(), cfg, surveys, alsoDrain)
	if record {
		k.history.record(v, cfg.RetentionCheckInterval, k.deps.InSync)
	}
	for _, d := range v.disks {
		k.history.project(d, v.at)
	}
	v.countMoves(k.deps.Mover.States())
	if i := slices.IndexFunc(v.replicas, func(r *held) bool { return k.deps.StandsIn(r.name()) }); i >= 0 {
		v.standIn = v.replicas[i]
	}
	v.plan()
	return v
}

// cancelMoves ends the moves that are no longer wanted, or that hold up a more urgent one.
func (k *Keeper) cancelMoves(v *view) {
	for _, r := range v.moving {
		undrained := r.reason == balance.Drained && !r.dir.drained
		dispensable := r.reason == balance.Uneven && (!v.cfg.Disks.Balance || len(v.planned) > 0 || r.to.disk.Pressed())
		if v.standIn != nil && r.reason != balance.Requested || r.to.drained || undrained || dispensable {
			k.deps.Logger.Info("cancelling a move to another data directory", "partition", r.name().String(), "dir", r.to.Path)
			k.deps.Store.CancelMove(r.name())
		}
	}
}

func (k *Keeper) startMoves(ctx context.Context, v *view) {
	count, bytes := map[*disk]int{}, map[*disk]int64{}
	for _, r := range v.moving {
		count[r.to.disk]++
		bytes[r.to.disk] += r.Bytes
	}
	for _, r := range v.planned {
		to := r.to.disk
		crowded := to == r.dir.disk && bytes[to]+r.Bytes > to.Room() // the plan has room for one copy at a time
		if count[to] >= queuedMax || bytes[to] >= queuedBytesMax || crowded || ctx.Err() != nil {
			continue
		}
		count[to]++
		bytes[to] += r.Bytes
		k.deps.Mover.Start(r.name(), r.to.Path, r.reason)
	}
}

// freeSpace removes the old copies of moved replicas early where their space is needed.
func (k *Keeper) freeSpace(v *view) {
	for _, d := range v.dirs {
		asItIs := d.disk.Disk
		asItIs.Freeing = 0
		if d.Removing.Count > 0 && (d.drained || v.cfg.Disks.Balance && asItIs.Pressed()) {
			k.deps.Store.HastenRemovals(d.Path)
		}
	}
}

func (k *Keeper) publish(v *view) {
	out := &outcome{reports: v.reports(v.moving, *k.refusals.Load()), pressure: v.pressure()}
	receivers := v.receivers()
	for i, d := range v.dirs {
		if d.disk.Pressed() {
			out.pressed = append(out.pressed, d.Path)
		}
		if !slices.Contains(receivers, d.disk) {
			out.cramped = append(out.cramped, d.Path)
		}
		urgent := d.drained || d.disk.Filling() && !d.Full // the store tells of a full disk
		if why := out.reports[i].Stuck; why != "" && urgent && v.at.Sub(k.warned[d.Path]) >= stuckWarningInterval {
			k.warned[d.Path] = v.at
			k.deps.Logger.Warn("cannot move replicas off a data directory that is drained or filling up; see moldau disk ls", "dir", d.Path, "cause", why)
		}
	}
	k.last.Store(out)
}

// Report describes the online directories. Unless the query is Fresh, it does not block.
func (k *Keeper) Report(ctx context.Context, query balance.DirsQuery) []balance.DirReport {
	if !query.Fresh {
		return k.last.Load().reports
	}
	v := k.look(ctx, query.Drain, false)
	if v == nil {
		return nil
	}
	moves := v.moving
	if query.Drain != "" {
		moves = slices.Concat(moves, v.planned)
	}
	return v.reports(moves, *k.refusals.Load())
}

// Offers measures the disks for the controller. freeBytes is the space of those that take replicas,
// or -1 if that is not known.
func (k *Keeper) Offers() (offers []balance.DiskOffer, freeBytes int64) {
	v := k.look(context.Background(), "", false)
	for _, d := range v.disks {
		if !d.measured() {
			return v.offers(), -1
		}
		if !d.Closed {
			freeBytes += d.Free
		}
	}
	return v.offers(), freeBytes
}

// Avoids reports whether a new replica had better go to another directory than dir. arriving is
// for one that will copy records from another broker. It does not block.
func (k *Keeper) Avoids(dir string, arriving bool) bool {
	last := k.last.Load()
	avoided := last.pressed
	if arriving {
		avoided = last.cramped
	}
	if len(avoided) == 0 {
		return false
	}
	path, err := filepath.Abs(dir)
	return err == nil && slices.Contains(avoided, path)
}

// Attach has a heartbeat ask for help, if a disk needs it. It does not block.
func (k *Keeper) Attach(req *kmsg.BrokerHeartbeatRequest) {
	if reason := k.last.Load().pressure; reason != "" {
		balance.PressureField.Set(&req.UnknownTags, reason)
	}
}

// Answered takes from the response to a heartbeat why the controller cannot help.
func (k *Keeper) Answered(resp *kmsg.BrokerHeartbeatResponse) {
	refusals, _ := balance.StuckField.Get(&resp.UnknownTags) // nil if it is not valid
	if refusals == nil {
		refusals = new(map[string]string)
	}
	k.refusals.Store(refusals)
}

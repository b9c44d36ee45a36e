package slips

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	slipsPerSeed = 3
	// patience is how long the cluster may take for anything that must happen.
	patience = time.Minute
	// requestTimeout bounds one attempt.
	requestTimeout = 3 * time.Second
	pollInterval   = 200 * time.Millisecond
)

// Outcome says what a schedule did.
type Outcome struct {
	Layout    string
	Nodes     int
	Slips     []string // the last one has failed if Run returns an error
	Acked     int      // records
	Destroyed int      // acknowledged records whose last copy a slip destroyed
	Restored  int      // acknowledged records that came back from a set-aside replica
}

func (o Outcome) String() string {
	return fmt.Sprintf("%s; %s: %d nodes, %d slips, %d records acknowledged, %d destroyed by the operator, %d restored",
		o.Layout, strings.Join(o.Slips, ", "), o.Nodes, len(o.Slips), o.Acked, o.Destroyed, o.Restored)
}

// operator is one run of a schedule.
type operator struct {
	Config
	rng     *rand.Rand
	layout  layout
	twoDirs bool // brokers have two data directories

	joins        map[int32]bool        // nodes that start with --join
	down         map[int32]bool        // nodes that the operator keeps stopped
	direct       map[int32]*kgo.Client // by broker, for requests to that broker alone
	halted       time.Time             // when a node was last stopped
	metadataDirs map[int32]string      // of the nodes that have got a metadata.log.dir
	clusterID    string
	topics       topics   // as the brokers last agreed on them
	unserved     []*entry // at the last check: records that are only in set-aside replicas
	ledger       ledger
	// doubtful are the nodes whose replicas the present slip may have left incomplete, and absent
	// those that were down at the same time.
	doubtful, absent map[int32]bool
	outcome          Outcome
}

// Run plays the schedule of a seed, and returns the first violation. It leaves the nodes running.
func Run(ctx context.Context, seed uint64, cfg Config) (Outcome, error) {
	o := &operator{
		Config:       cfg,
		rng:          rand.New(rand.NewPCG(seed, 5)),
		layout:       layouts[seed%uint64(len(layouts))],
		joins:        make(map[int32]bool),
		down:         make(map[int32]bool),
		metadataDirs: make(map[int32]string),
		doubtful:     make(map[int32]bool),
		absent:       make(map[int32]bool),
		direct:       make(map[int32]*kgo.Client),
	}
	o.twoDirs = o.rng.IntN(2) == 0
	o.outcome = Outcome{Layout: o.layout.name, Nodes: len(o.layout.nodes())}
	for _, id := range brokers {
		address, _ := o.Addresses(id)
		o.direct[id] = o.client(kgo.SeedBrokers(address))
		defer o.direct[id].Close()
	}
	err := o.play(ctx)
	o.outcome.Acked, o.outcome.Destroyed = o.ledger.counts()
	return o.outcome, err
}

func (o *operator) play(ctx context.Context) error {
	schedule, err := o.drawSlips()
	if err != nil {
		return err
	}
	if err := o.found(ctx); err != nil {
		return fmt.Errorf("a new cluster: %w", err)
	}
	for _, s := range schedule {
		o.Logf("operator: slip: %s", s.name)
		o.outcome.Slips = append(o.outcome.Slips, s.name)
		if err := o.repairAndCheck(ctx, s.commit(o, ctx)); err != nil {
			return err
		}
		if err := o.clearAside(ctx); err != nil {
			return err
		}
	}
	return nil
}

// repairAndCheck follows an action of the operator, which has returned err.
func (o *operator) repairAndCheck(ctx context.Context, err error) error {
	if err == nil {
		err = o.repair(ctx)
	}
	// What the disks show comes first: it is often why a cluster does not recover.
	if err := cmp.Or(o.checkDisks(), err); err != nil {
		return err
	}
	return o.checkViews(ctx)
}

// found starts the cluster, and gives it topics and records.
func (o *operator) found(ctx context.Context) error {
	if o.layout.grown {
		for _, id := range o.layout.voters[1:] {
			o.joins[id] = true
		}
	}
	if err := o.settle(ctx); err != nil {
		return err
	}
	for _, t := range firstTopics {
		if err := o.createTopic(ctx, t); err != nil {
			return err
		}
	}
	return o.repair(ctx)
}

// client returns a new client, which knows all brokers unless opts say otherwise.
func (o *operator) client(opts ...kgo.Opt) *kgo.Client {
	var seeds []string
	for _, id := range brokers {
		address, _ := o.Addresses(id)
		seeds = append(seeds, address)
	}
	own := []kgo.Opt{
		kgo.SeedBrokers(seeds...),
		kgo.DisableClientMetrics(),
		kgo.MetadataMinAge(pollInterval),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerLinger(0),
	}
	cl, err := kgo.NewClient(slices.Concat(o.Options, own, opts)...)
	if err != nil {
		panic(err) // the options are wrong
	}
	return cl
}

// await repeats an attempt until it succeeds, or returns its last error once patience has run out.
func await(ctx context.Context, what string, attempt func(context.Context) error) error {
	for began := time.Now(); ; time.Sleep(pollInterval) {
		limited, cancel := context.WithTimeout(ctx, requestTimeout)
		err := attempt(limited)
		cancel()
		if err == nil {
			return nil
		}
		if ctx.Err() != nil || time.Since(began) > patience {
			return fmt.Errorf("%s: not within %v: %w", what, patience, err)
		}
	}
}

func pick[T any](rng *rand.Rand, from []T) T { return from[rng.IntN(len(from))] }

// without returns the nodes that are not in the set.
func without(nodes []int32, set map[int32]bool) []int32 {
	return slices.DeleteFunc(slices.Clone(nodes), func(id int32) bool { return set[id] })
}

package whole

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/objstore"
	"github.com/moldau/moldau/sim/machine"
)

const (
	backupBrokers   = 3
	backupInterval  = time.Second
	backupRetention = 5 * time.Second
	// bucketURL is followed by the prefix of a site.
	bucketURL = "file:///bucket/"
)

// The events that a backup world counts.
const (
	coveredPoints       = "points"
	coveredNows         = "points on request"
	coveredExpired      = "expired points"
	coveredVerified     = "verified points"
	coveredInPlace      = "restores in place"
	coveredDrills       = "restores to another prefix"
	coveredOntoOne      = "restores onto one node"
	coveredEarlier      = "restores of an earlier point"
	coveredAgain        = "second restores"
	coveredRepeated     = "repeated restore commands"
	coveredNewlyTiered  = "topics tiered by a restore"
	coveredKilledStarts = "kills during a restored start"
	coveredCommitsAdded = "restores that committed a transaction"
	coveredAbortsAdded  = "restores that aborted a transaction"
	coveredLogins       = "logins of restored users"
	coveredRefusals     = "refusals of later users"
)

// backupWorld is a line of sites, of which each is restored from the backup of the one before.
type backupWorld struct {
	seed     uint64
	rng      *rand.Rand
	trace    *trace
	objects  *objstore.Memory
	keyFile  string // on the real disk; it is the cluster secret too
	key      *objstore.Key
	coverage Coverage
	sites    []*site
}

// A site is one cluster of a backup world, or of a world of links.
type site struct {
	*bucketWorld
	prefix  string // in the bucket, with a slash
	key     *objstore.Key
	founded time.Time
	journal *journal
	// points are those that its prefix has ever been seen to have. Sites in one prefix share them.
	points map[bucket.PointID]*bucket.Point
	// retained are the points that its backup had to have when it was destroyed.
	retained []*bucket.Point
}

// RunBackup runs the backup world of a seed, in a bubble. It returns the last events too.
func RunBackup(seed uint64, keyFile string, loud bool) (covered Coverage, events string, err error) {
	return runBackupWorld(seed, keyFile, loud, (*backupWorld).play)
}

func runBackupWorld(seed uint64, keyFile string, loud bool, play func(*backupWorld) error) (covered Coverage, events string, err error) {
	w := &backupWorld{
		seed:    seed,
		rng:     rand.New(rand.NewPCG(seed, 5)),
		trace:   &trace{began: time.Now(), loud: loud},
		objects: objstore.NewMemory(),
		keyFile: keyFile,
	}
	if w.key, err = config.ReadBackupKey(keyFile); err != nil {
		return nil, "", err
	}
	w.coverage = newCoverage(nil, coveredAcks, coveredLateWrites, coveredPoints, coveredNows, coveredExpired, coveredVerified,
		coveredInPlace, coveredDrills, coveredOntoOne, coveredEarlier, coveredAgain, coveredRepeated, coveredNewlyTiered,
		coveredKilledStarts, coveredCommitsAdded, coveredAbortsAdded, coveredLogins, coveredRefusals)
	err = play(w)
	last := w.sites[len(w.sites)-1]
	if err != nil {
		last.failf("%w", err)
	}
	events = w.trace.String()
	last.close()
	last.operator.Kill()
	time.Sleep(recoveryMax) // lets the timers of faults expire
	return w.coverage, events, last.failure()
}

func (w *backupWorld) play() error {
	s := w.addSite(backupBrokers, "first/")
	if err := s.found(); err != nil {
		return err
	}
	lasting := between(w.rng, 8*time.Second, 18*time.Second)
	var source *frozenPrefix
	for i := range pick(w.rng, 1, 1, 2) {
		if err := s.workUntilDestroyed(lasting, s.disturbSite); err != nil {
			return err
		}
		if err := source.check(); err != nil {
			return err
		}
		old := s
		prefix := pick(w.rng, old.prefix, fmt.Sprintf("drill%d/", i))
		s = w.addSite(pick(w.rng, 1, backupBrokers), prefix)
		if prefix == old.prefix {
			s.points = old.points
		} else {
			source = w.freeze(old.prefix)
		}
		if err := w.restore(old, s); err != nil {
			return err
		}
		w.coverage[coveredAgain].Add(int64(i))
		lasting = between(w.rng, 2*time.Second, 8*time.Second)
	}
	return s.finishBackup(lasting, source)
}

// addSite returns a cluster whose disks are empty. One of its nodes is far from the others, so that
// the gates close at different moments.
func (w *backupWorld) addSite(nodes int, prefix string) *site {
	seed := w.seed + uint64(len(w.sites))<<32
	machines := newMachinesIn(machine.NewNetwork(seed), w.trace, seed)
	s := &site{
		bucketWorld: newBucketWorld(machines, w.objects, w.coverage),
		prefix:      prefix,
		key:         w.key,
		founded:     time.Now(),
		points:      map[bucket.PointID]*bucket.Point{},
	}
	s.logins = true
	s.ambushed = append(s.ambushed, ".tail", ".json.gz")
	s.bucketOf = func(l *life) objstore.Store { return objstore.Prefixed(s.bucket.storeOf(l), prefix) }
	s.otherBucketOf = func(l *life, url string) (objstore.Store, error) {
		return objstore.Prefixed(s.bucket.storeOf(l), prefixOf(url)), nil
	}
	s.addNodes(nodes)
	s.voters = s.nodes
	s.any().distance = between(s.rng, 20*time.Millisecond, 70*time.Millisecond)
	for _, n := range s.nodes {
		n.settings = parseSettings(append(slices.Concat(s.settings(n, s.url()), backupSettings(w.keyFile)),
			"sasl.enabled.mechanisms=SCRAM-SHA-256",
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"super.users=User:ANONYMOUS", // the clients of the listener without logins
			"cluster.secret.file="+w.keyFile,
			"inter.broker.listener.name=PLAINTEXT",
			"offsets.topic.num.partitions=2",
			"group.initial.rebalance.delay.ms=0",
		))
		s.net.SetDelay(operatorHost, n.host, s.delay)
	}
	s.calm()
	w.sites = append(w.sites, s)
	return s
}

func backupSettings(keyFile string) []string {
	return []string{
		"backup.enable=true",
		"backup.key.file=" + keyFile,
		fmt.Sprint("backup.interval.ms=", backupInterval.Milliseconds()),
		fmt.Sprint("backup.retention.ms=", backupRetention.Milliseconds()),
	}
}

func (s *site) url() string { return bucketURL + strings.TrimSuffix(s.prefix, "/") }

func prefixOf(url string) string {
	return strings.TrimSuffix(strings.TrimPrefix(url, bucketURL), "/") + "/"
}

// found starts the first cluster, and returns once it has a point with all topics.
func (s *site) found() error {
	s.journal = &journal{}
	if err := s.startWith(backupTopics); err != nil {
		return err
	}
	if s.rng.IntN(2) == 0 {
		if err := s.writeBulk(); err != nil {
			return err
		}
	}
	return s.awaitPoint()
}

// startWith starts a new cluster, and creates topics in it.
func (s *site) startWith(topics []*backupTopic) error {
	for _, n := range s.nodes {
		s.start(n)
	}
	if err := s.awaitWhole(recoveryMax); err != nil {
		return err
	}
	cl := s.client(s.operator)
	defer cl.Close()
	for _, t := range topics {
		ctx, cancel := context.WithTimeout(context.Background(), recoveryMax)
		_, err := kadm.NewClient(cl).CreateTopic(ctx, t.partitions, t.replicas, t.configs(), t.name)
		cancel()
		if err != nil {
			return fmt.Errorf("creating topic %s: %w", t.name, err)
		}
	}
	return s.awaitWhole(recoveryMax)
}

// workUntilDestroyed destroys the cluster in the middle of its load and its faults, and checks its backup.
func (s *site) workUntilDestroyed(lasting time.Duration, disturb func(context.Context)) error {
	var err error
	s.work(lasting, disturb, func() {
		// In an empty prefix there may be nothing to restore yet.
		if err = s.collectPoints(); err == nil && len(s.points) == 0 {
			s.endAllFaults()
			err = s.awaitPoint()
		}
		s.trace.add("THE SITE IS DESTROYED")
		s.cutPower(s.nodes...)
		s.close()
	})
	destroyed := time.Now()
	time.Sleep(lateMax + time.Second) // for the writes that are under way
	if err == nil {
		s.retained, err = s.verifyRetained(destroyed)
	}
	if err == nil {
		err = s.checkCuts()
	}
	return cmp.Or(s.failure(), err)
}

// work runs the clients, the operator and the faults for a while. It calls last before it ends the clients.
func (s *site) work(lasting time.Duration, disturb func(context.Context), last func()) {
	load, endLoad := context.WithCancel(context.Background())
	s.startLoad(load)
	watching, endWatching := context.WithTimeout(load, lasting)
	defer endWatching()
	s.reading.Go(func() { s.requestPoints(watching, s.random(40)) })
	s.reading.Go(func() { s.watchPoints(watching, s.random(41)) })
	for s.failure() == nil {
		if sleep(watching, between(s.rng, 0, 6*time.Second)); watching.Err() != nil {
			break
		}
		disturb(watching)
	}
	endWatching()
	s.reading.Wait()
	last()
	endLoad()
	s.writing.Wait()
}

func (s *site) endAllFaults() {
	s.endFaults()
	s.bucket.heal()
}

// disturbSite causes one fault.
func (s *site) disturbSite(faults context.Context) {
	n := s.any()
	lasting := between(s.rng, time.Second/2, 4*time.Second)
	switch kind := s.rng.IntN(8); {
	case kind < 2:
		s.bucket.fail(s.drawBucketFault(), lasting, s.nodes...)
	case kind == 2:
		s.bucket.fail(s.drawBucketFault(), lasting, n)
	case kind == 3:
		s.ambush(faults, n, lasting)
	case len(s.nodes) == 1:
		s.blackoutOf(n, lasting)
	case kind < 6:
		s.changeLeader(faults)
	default:
		s.disturb()
	}
}

// changeLeader hands a partition to its second replica.
func (s *site) changeLeader(faults context.Context) {
	cl := s.client(s.operator)
	defer cl.Close()
	ctx, cancel := context.WithTimeout(faults, time.Second)
	defer cancel()
	adm := kadm.NewClient(cl)
	m, err := adm.Metadata(ctx)
	if err != nil || len(m.Topics) == 0 {
		return
	}
	t := pick(s.rng, m.Topics.Sorted()...)
	if len(t.Partitions) == 0 {
		return
	}
	p := pick(s.rng, t.Partitions.Sorted()...)
	var req kadm.AlterPartitionAssignmentsReq
	req.Assign(p.Topic, p.Partition, append(p.Replicas[1:], p.Replicas[0]))
	if _, err = adm.AlterPartitionAssignments(ctx, req); err == nil {
		_, err = adm.ElectLeaders(ctx, kadm.ElectPreferredReplica, kadm.TopicsSet{p.Topic: {p.Partition: {}}})
	}
	s.trace.add("operator: asks for another leader of %s-%d: %v", p.Topic, p.Partition, err)
}

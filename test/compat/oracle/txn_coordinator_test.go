package oracle

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// transactions asks about everything that concerns a transaction, but for offsets, which need
// the group coordinator. Every case has a transactional id of its own.
func (s *suite) transactions() {
	s.make(txnTopic, 3, "retention.ms", "-1")
	s.awaitTxnCoordinator()
	checkTimeouts := s.timeouts()
	each(10, s.findTxnCoordinator)
	each(22, s.initTransactional)
	each(22, s.resumeProducer)
	each(24, s.addPartitions)
	each(24, s.verifyPartitions)
	each(26, s.endTxn)
	each(26, s.endWithoutTxn)
	each(26, s.endTxnLate)
	each(0, s.produceInTxn)
	each(27, s.writeMarkers)
	s.readCommitted()
	s.deletedTopicInTxn()
	s.describeTransactions()
	s.listTransactions()
	checkTimeouts()
}

func (s *suite) findTxnCoordinator(v int16) {
	if v == 0 { // has no key type
		return
	}
	ask := func(keys ...string) *kmsg.FindCoordinatorRequest {
		return &kmsg.FindCoordinatorRequest{CoordinatorType: 1, CoordinatorKey: keys[0], CoordinatorKeys: keys}
	}
	s.good(v, "of a transactional id", ask(s.topic("t")))
	s.bad(v, "of an empty transactional id", ask(""))
	if v >= 4 {
		s.good(v, "of two transactional ids", ask(s.topic("t"), s.topic("u")))
	}
}

func (s *suite) initTransactional(v int16) {
	p := s.unusedTxnID()
	s.bad(v, "a timeout above the maximum", p.init(txnTimeoutMax+1))
	s.bad(v, "a timeout of zero", p.init(0))
	s.bad(v, "a timeout below zero", p.init(-1))
	s.recordState(p)
	s.good(v, "a new transactional id", p.init(txnTimeoutMax))
	s.recordState(p)
	s.good(v, "a new incarnation", p.init(txnTimeoutMax-1))
	s.bad(v, "a new incarnation with a timeout above the maximum", p.init(txnTimeoutMax+1))
	s.recordState(p)
	for _, by := range protocols {
		p := s.begin(s.newProducer(), by, txnTopic)
		s.good(v, "a new incarnation during a transaction, "+by.name, p.init(txnTimeoutMax))
		s.recordState(p)
		s.good(v, "a new incarnation after the abort, "+by.name, p.init(txnTimeoutMax))
		s.recordState(p)
	}
}

// resumeProducer asks for a new epoch in the name of an existing producer (KIP-360).
func (s *suite) resumeProducer(v int16) {
	if v < 3 {
		return
	}
	p := s.newProducer()
	for _, i := range p.impostors() {
		s.bad(v, "resuming with "+i.what, i.resume())
	}
	s.recordState(p)
	s.good(v, "resuming", p.resume())
	s.good(v, "resuming, retried", p.resume())
	s.recordState(p)
	for _, by := range protocols {
		p := s.begin(s.newProducer(), by, txnTopic)
		s.good(v, "resuming during a transaction, "+by.name, p.resume())
		s.recordState(p)
		s.good(v, "resuming after the abort, "+by.name, p.resume())
		s.recordState(p)

		p = s.begin(s.newProducer(), by, txnTopic)
		s.bad(v, "a zombie resumes during a transaction, "+by.name, producer{p.txnID, p.id, p.epoch - 1}.resume())
		s.recordState(p)

		p = s.begin(s.newProducer(), by, txnTopic)
		s.quiet(at(v, p.init(txnTimeoutMax)))
		s.awaitMarkers(p)
		s.bad(v, "a fenced producer resumes before its successor, "+by.name, p.resume())
		s.recordState(p)
	}
}

func (s *suite) addPartitions(v int16) {
	p, topic := s.newProducer(), s.topic(txnTopic)
	for _, i := range p.impostors() {
		s.bad(v, i.what, i.add(topic, 0))
	}
	s.bad(v, "an unknown topic", p.add(s.topic("nosuch"), 0))
	s.bad(v, "an unknown partition among others", p.add(topic, 0, 9))
	s.bad(v, "a partition below zero", p.add(topic, -1))
	if v < 4 { // brokers may add these
		s.bad(v, "an internal topic", p.add("__transaction_state", 0))
	}
	s.recordState(p)
	s.good(v, "one partition", p.add(topic, 0))
	s.good(v, "the same partition", p.add(topic, 0))
	s.good(v, "more partitions", p.add(topic, 2, 0, 1))
	s.recordState(p)
	p = s.finish(p, protocolOf(v, 4), true)
	s.good(v, "the next transaction", p.add(topic, 1))
	s.recordState(p)
	p = s.newProducer()
	s.good(v, "no partition", p.add(topic))
	s.recordState(p)
}

// verifyPartitions asks what only brokers ask.
func (s *suite) verifyPartitions(v int16) {
	if v < 4 {
		return
	}
	p, topic := s.newProducer(), s.topic(txnTopic)
	s.bad(v, "verifying without a transaction", p.verify(topic, 0))
	s.recordState(p)
	s.begin(p, explicit, txnTopic)
	s.good(v, "verifying", p.verify(topic, 0))
	s.bad(v, "verifying a partition that was not added", p.verify(topic, 0, 1))
	s.bad(v, "verifying an unknown partition", p.verify(topic, 0, 9))
	for _, i := range p.impostors() {
		s.bad(v, "verifying with "+i.what, i.verify(topic, 0))
	}
	s.recordState(p)
	two := p.verify(topic, 0)
	two.Transactions = append(two.Transactions, s.newProducer().add(topic, 1).Transactions...)
	s.good(v, "two transactions", two)
	s.finish(p, explicit, true)
	s.bad(v, "verifying after the commit", p.verify(topic, 0))
}

// outcomes are the two ways to end a transaction.
var outcomes = []struct {
	name   string
	commit bool
}{{"commit", true}, {"abort", false}}

func (s *suite) endTxn(v int16) {
	for _, o := range outcomes {
		p := s.begin(s.newProducer(), protocolOf(v, 5), txnTopic)
		for _, i := range p.impostors() {
			s.bad(v, o.name+" with "+i.what, i.end(o.commit))
		}
		s.recordState(p)
		s.good(v, o.name, p.end(o.commit))
		s.recordState(p)
		s.good(v, o.name+", retried", p.end(o.commit))
		s.recordState(p)
		s.bad(v, o.name+", reversed", p.end(!o.commit))
		s.recordState(p)
	}
}

func (s *suite) endWithoutTxn(v int16) {
	by := protocolOf(v, 5)
	for _, o := range outcomes {
		p := s.newProducer()
		s.bad(v, o.name+" of a zombie without a transaction", producer{p.txnID, p.id, p.epoch - 1}.end(o.commit))
		s.bad(v, o.name+" without a transaction", p.end(o.commit))
		s.recordState(p)
		if by == explicit { // the rest would be a retry
			continue
		}
		for _, before := range outcomes {
			p := s.finish(s.begin(s.newProducer(), by, txnTopic), by, before.commit)
			s.bad(v, o.name+" without a transaction, in the epoch after the "+before.name, p.end(o.commit))
			s.recordState(p)
		}
	}
}

// endTxnLate sends requests that were overtaken by the next transaction or the next incarnation.
func (s *suite) endTxnLate(v int16) {
	by := protocolOf(v, 5)
	for _, o := range outcomes {
		p := s.begin(s.newProducer(), by, txnTopic)
		s.begin(s.finish(p, by, o.commit), by, txnTopic)
		s.bad(v, o.name+" delayed into the next transaction", p.end(o.commit))
		s.recordState(p)

		p = s.begin(s.newProducer(), by, txnTopic)
		s.quiet(at(5, p.init(txnTimeoutMax)))
		s.awaitMarkers(p)
		s.bad(v, o.name+" of a fenced producer before its successor starts", p.end(o.commit))
		s.incarnate(p, txnTimeoutMax)
		s.bad(v, o.name+" of a fenced producer after its successor starts", p.end(o.commit))
		s.recordState(p)
	}
}

// timeouts opens transactions that time out, and returns the function that asks about them. Apache
// Kafka looks for such transactions every 10 s.
func (s *suite) timeouts() (check func()) {
	var checks []func()
	for _, by := range protocols {
		for _, c := range []struct {
			what    string
			version int16
			request func(producer) kmsg.Request
		}{
			{"commit", by.endTxn, func(p producer) kmsg.Request { return p.end(true) }},
			{"abort", by.endTxn, func(p producer) kmsg.Request { return p.end(false) }},
			{"resuming", 5, func(p producer) kmsg.Request { return p.resume() }},
			{"adding", by.addPartitions, func(p producer) kmsg.Request { return p.add(s.topic(txnTopic), 0) }},
			{"writing", by.produce, func(p producer) kmsg.Request { return s.txnProduce(p, txnTopic, 0) }},
		} {
			p := s.begin(s.incarnate(s.unusedTxnID(), 1), by, txnTopic)
			checks = append(checks, func() {
				s.until("the timeout of "+p.txnID, func() bool { return s.txnState(p) == "CompleteAbort" })
				s.bad(c.version, c.what+" after a timeout, "+by.name, c.request(p))
				s.recordState(p)
			})
		}
	}
	return func() {
		for _, check := range checks {
			check()
		}
	}
}

func (s *suite) describeTransactions() {
	idle, open := s.newProducer(), s.begin(s.newProducer(), implicit, txnTopic)
	s.good(0, "two transactional ids", describeTxns(open.txnID, idle.txnID))
	s.good(0, "no transactional id", describeTxns())
	s.bad(0, "an unknown transactional id among others", describeTxns(s.topic("nosuch"), idle.txnID))
	s.bad(0, "an empty transactional id", describeTxns(""))
}

// listedTxn tells whether a line of a ListTransactions response concerns the ids made for that.
func listedTxn(path string) bool {
	inside, ok := strings.CutPrefix(path, "TransactionStates{")
	return !ok || strings.HasPrefix(inside, "~listed")
}

func (s *suite) listTransactions() {
	named := func(name string) producer {
		return s.incarnate(producer{txnID: s.topic("listed-" + name)}, txnTimeoutMax)
	}
	idle, open := named("idle"), s.begin(named("open"), implicit, txnTopic)
	for _, o := range outcomes {
		s.finish(s.begin(named(o.name), implicit, txnTopic), implicit, o.commit)
	}
	states := func(names ...string) *kmsg.ListTransactionsRequest {
		req := kmsg.NewPtrListTransactionsRequest()
		req.StateFilters = names
		return req
	}
	producers := func(req *kmsg.ListTransactionsRequest, ids ...int64) *kmsg.ListTransactionsRequest {
		req.ProducerIDFilters = ids
		return req
	}
	each(66, func(v int16) {
		s.good(v, "all", states())
		s.good(v, "two states", states("Ongoing", "CompleteAbort"))
		s.good(v, "states that none is in", states("PrepareCommit", "PrepareAbort", "PrepareEpochFence", "Dead"))
		s.good(v, "two producer ids", producers(states(), idle.id, open.id))
		s.good(v, "a state and producer ids", producers(states("Empty"), idle.id, open.id))
		s.bad(v, "an unknown state", states("ongoing"))
		s.bad(v, "an unknown state among others", states("Nosuch", "Empty"))
		s.bad(v, "an unknown producer id", producers(states(), -5))
		if v >= 1 {
			req := states()
			req.DurationFilterMillis = 3_600_000
			s.good(v, "running for more than an hour", req)
		}
	})
	matching := func(pattern string) *kmsg.ListTransactionsRequest {
		req := states()
		req.TransactionalIDPattern = &pattern
		return req
	}
	s.good(2, "a pattern", matching(".*listed-(idle|open)"))
	s.good(2, "a pattern that matches only a part", matching("listed"))
	s.good(2, "an empty pattern", matching(""))
	s.bad(2, "an invalid pattern", matching("a)(b"))
}

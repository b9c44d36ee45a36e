//go:build linux

package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	bankUser = "bank"
	accounts = 64
	// abortEvery is the period of a teller's transfers that are aborted.
	abortEvery = 5
	// memoBytes makes legsTopic outgrow, during a run, the size up to which a restore downloads a topic.
	memoBytes = 48 << 10
)

// tellerPauses has each teller's longest pause between two records. The slowest has a transaction open at
// nearly every point, and often at several.
var tellerPauses = []time.Duration{30 * time.Millisecond, 60 * time.Millisecond, 1500 * time.Millisecond}

type transferID struct {
	Teller int
	Serial int // from 1
}

func (id transferID) aborts() bool { return id.Serial%abortEvery == 0 }

// A leg is the value of a record in legsTopic, whose key is the account, or in historyTopic.
type leg struct {
	Transfer transferID
	Amount   int64
	Memo     string `json:",omitempty"`
}

func (l leg) record(topic, key string) *kgo.Record {
	value, _ := json.Marshal(l) // it has only numbers and text
	return &kgo.Record{Topic: topic, Key: []byte(key), Value: value}
}

func decodeLeg(r *kgo.Record) (l leg, err error) {
	if err := json.Unmarshal(r.Value, &l); err != nil {
		return l, fmt.Errorf("%v: %w", positionOf(r), err)
	}
	return l, nil
}

// noise returns text that the producers' compression does not shrink.
func noise(bytes int) string {
	var text strings.Builder
	for text.Len() < bytes {
		text.WriteString(rand.Text())
	}
	return text.String()
}

func account(n int) string { return fmt.Sprint("account-", n%accounts) }

func (t *site) tellerClient(teller int) (*kgo.Client, error) {
	return t.client(bankUser, kgo.TransactionalID(fmt.Sprint("teller-", teller)))
}

// transfer makes transfers until ctx ends. After an error it goes on with a new client, which ends the
// open transaction.
func (o *original) transfer(ctx context.Context, teller int) error {
	id := transferID{Teller: teller}
	for ctx.Err() == nil {
		cl, err := o.tellerClient(teller)
		if err != nil {
			return err
		}
		stop := context.AfterFunc(ctx, cl.Close) // a record that is in flight ignores its context
		for err == nil {
			id.Serial++
			err = o.transferOnce(ctx, cl, id)
		}
		if stop() {
			say("teller %d begins anew: %v", teller, err)
			cl.Close()
		}
	}
	return nil
}

func (o *original) transferOnce(ctx context.Context, cl *kgo.Client, id transferID) error {
	from := mathrand.N(accounts)
	amount := 1 + mathrand.Int64N(1000)
	records := []*kgo.Record{
		leg{Transfer: id, Amount: -amount, Memo: noise(memoBytes)}.record(legsTopic, account(from)),
		leg{Transfer: id, Memo: rand.Text()}.record(historyTopic, account(from)),
		leg{Transfer: id, Amount: amount, Memo: noise(memoBytes)}.record(legsTopic, account(from+1+mathrand.N(accounts-1))),
	}
	if err := cl.BeginTransaction(); err != nil {
		return err
	}
	for _, r := range records {
		if err := cl.ProduceSync(ctx, r).FirstErr(); err != nil {
			return err
		}
		if err := sleep(ctx, mathrand.N(tellerPauses[id.Teller])); err != nil {
			return err
		}
	}
	if err := cl.EndTransaction(ctx, kgo.TransactionEndTry(!id.aborts())); err != nil || id.aborts() {
		return err
	}
	o.ledger.note(func(p *promises) {
		p.records = append(p.records, records...)
		p.transfers = append(p.transfers, id)
	})
	return nil
}

// checkTransfers checks that each transfer is whole and was not aborted, and that none is missing before
// a later one of its teller. acknowledged has the commits of the whole run.
func checkTransfers(committed logs, acknowledged []transferID) (count int, _ error) {
	type parts struct {
		legs, entries int
		sum           int64
	}
	found := map[transferID]parts{}
	last := map[int]int{}
	for _, r := range append(committed.of(legsTopic), committed.of(historyTopic)...) {
		l, err := decodeLeg(r)
		if err != nil {
			return 0, err
		}
		p := found[l.Transfer]
		p.sum += l.Amount
		if r.Topic == legsTopic {
			p.legs++
		} else {
			p.entries++
		}
		found[l.Transfer] = p
		last[l.Transfer.Teller] = max(last[l.Transfer.Teller], l.Transfer.Serial)
	}
	for id, p := range found {
		if id.aborts() {
			return 0, fmt.Errorf("transfer %+v was aborted, and is committed now", id)
		}
		if p != (parts{legs: 2, entries: 1}) {
			return 0, fmt.Errorf("transfer %+v is torn: %+v", id, p)
		}
	}
	for _, id := range acknowledged {
		if _, ok := found[id]; !ok && id.Serial < last[id.Teller] {
			return 0, fmt.Errorf("transfer %+v is missing, although its teller's number %d is there", id, last[id.Teller])
		}
	}
	return len(found), nil
}

// countUndone counts the transfers that the original has committed, and that were open at a point.
func countUndone(all, committed logs, acknowledged []transferID) int {
	visible := committed.byPosition()
	hidden := map[transferID]bool{}
	for _, r := range all.of(legsTopic) {
		if l, err := decodeLeg(r); err == nil && visible[positionOf(r)] == nil {
			hidden[l.Transfer] = true
		}
	}
	count := 0
	for _, id := range acknowledged {
		if hidden[id] {
			count++
		}
	}
	return count
}

// touchAccounts commits a leg for every account, under a transactional id of the old cluster. The amounts
// add up to 0.
func (t *site) touchAccounts(ctx context.Context) ([]*kgo.Record, error) {
	cl, err := t.tellerClient(0)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	var records []*kgo.Record
	for n := range accounts {
		records = append(records, leg{Amount: int64(n%2*2 - 1)}.record(legsTopic, account(n)))
	}
	if err := cl.BeginTransaction(); err != nil {
		return nil, err
	}
	err = cl.ProduceSync(ctx, records...).FirstErr()
	return records, errors.Join(err, cl.EndTransaction(ctx, kgo.TryCommit))
}

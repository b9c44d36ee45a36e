//go:build linux

package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"
)

// The anomalies.
var (
	errForeign     = errors.New("not what was produced")
	errUnfinished  = errors.New("neither accepted nor dead-lettered")
	errCameAgain   = errors.New("delivered after a confirmed acceptance")
	errOutOfOrder  = errors.New("out of its key's order")
	errEarlyRetry  = errors.New("retried before its backoff was over")
	errEarlyDelay  = errors.New("delivered before its time")
	errOverLimit   = errors.New("delivered beyond the limit")
	errNotProvoked = errors.New("the run has not provoked everything that is checked")
)

// A history is what is known of one group after it has finished all jobs.
type history struct {
	group      group
	jobs       []job
	deliveries []delivery
	letters    []letter
}

// A fate is the history of one job.
type fate struct {
	job
	deliveries []*delivery
	letters    []letter
}

// check returns the anomalies.
func (h *history) check() []error {
	fates, anomalies := h.fates()
	before := map[string]*fate{} // the previous job of each key
	for _, f := range fates {
		found := []error{f.checkFinished(&h.group), f.checkAcceptances(), f.checkRetries(&h.group)}
		if h.group.ordered {
			found = append(found, f.checkDelay(), f.checkOrder(before[f.Key]))
			before[f.Key] = f
		}
		for _, err := range found {
			if err != nil {
				anomalies = append(anomalies, fmt.Errorf("partition %d, offset %d: %w; its deliveries: %v", f.Partition, f.Offset, err, f.deliveries))
			}
		}
	}
	return anomalies
}

// fates returns the jobs in the order of the log, and reports deliveries and letters that are of none.
func (h *history) fates() (fates []*fate, anomalies []error) {
	at := map[position]*fate{}
	for _, j := range h.jobs {
		at[j.position] = &fate{job: j}
		fates = append(fates, at[j.position])
	}
	slices.SortFunc(fates, func(a, b *fate) int {
		return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset))
	})
	find := func(p position, value string) *fate {
		if f := at[p]; f != nil && f.Value == value {
			return f
		}
		anomalies = append(anomalies, fmt.Errorf("partition %d, offset %d: value %q is %w", p.Partition, p.Offset, value, errForeign))
		return &fate{}
	}
	for i, d := range h.deliveries {
		f := find(d.position, d.Value)
		f.deliveries = append(f.deliveries, &h.deliveries[i])
	}
	for _, l := range h.letters {
		f := find(l.position, l.Value)
		f.letters = append(f.letters, l)
	}
	return fates, anomalies
}

// acquiredAfter returns a delivery that was certainly acquired after a time, or nil.
func (f *fate) acquiredAfter(t time.Time) *delivery {
	for _, d := range f.deliveries {
		if d.Asked.After(t) {
			return d
		}
	}
	return nil
}

// checkFinished wants a dead letter, or an acknowledgement that may have finished the job. That need
// not be confirmed, since a kill can lose the response, but no delivery may follow it.
func (f *fate) checkFinished(g *group) error {
	finishes := func(d *delivery) bool {
		return (d.Ack == accept || d.Ack == reject && !g.ordered) && (d.Settled.IsZero() || f.acquiredAfter(d.Settled) == nil)
	}
	if len(f.letters) == 0 && !slices.ContainsFunc(f.deliveries, finishes) {
		return errUnfinished
	}
	return nil
}

func (f *fate) checkAcceptances() error {
	for _, d := range f.deliveries {
		if d.Ack == accept && d.Confirmed && f.acquiredAfter(d.Settled) != nil {
			return errCameAgain
		}
	}
	return nil
}

// checkRetries counts a backoff from the release, or from the expiry of the lock if that may have come
// first: a late release of a job that others have finished is confirmed too.
func (f *fate) checkRetries(g *group) error {
	for _, d := range f.deliveries {
		if int(d.Count) > g.limit {
			return errOverLimit
		}
		if d.Ack != release || !d.Confirmed {
			continue
		}
		due := earlier(d.Sent, d.Asked.Add(lockDuration)).Add(g.backoffAfter(d.Count))
		for _, retry := range f.deliveries {
			if retry.Count > d.Count && retry.Asked.After(d.Received) && retry.Received.Before(due) {
				return fmt.Errorf("%w, by %v", errEarlyRetry, due.Sub(retry.Received))
			}
		}
	}
	return nil
}

func (f *fate) checkDelay() error {
	for _, d := range f.deliveries {
		if d.Received.Before(f.NotBefore) {
			return fmt.Errorf("%w, by %v", errEarlyDelay, f.NotBefore.Sub(d.Received))
		}
	}
	return nil
}

// checkOrder wants each delivery to come after the previous job of the key has been finished for good.
func (f *fate) checkOrder(previous *fate) error {
	if previous == nil {
		return nil
	}
	finish := previous.earliestFinish()
	for _, d := range f.deliveries {
		if d.Received.Before(finish) || previous.acquiredAfter(d.Received) != nil {
			return fmt.Errorf("%w, with offset %d and its deliveries %v", errOutOfOrder, previous.Offset, previous.deliveries)
		}
	}
	return nil
}

// earliestFinish returns a time before which a job of an ordered group was unfinished.
func (f *fate) earliestFinish() (t time.Time) {
	for _, d := range f.deliveries {
		if d.Ack == accept {
			t = earlier(t, d.Sent)
		}
	}
	for _, l := range f.letters {
		t = earlier(t, l.Built)
	}
	return t
}

// earlier returns the earlier time, or b if a is zero.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || b.Before(a) {
		return b
	}
	return a
}

// summary counts what has happened. It fails if a check has had nothing to judge.
func (h *history) summary() (string, error) {
	confirmed := map[string]int{}
	var unconfirmed, late, delayed int
	for _, d := range h.deliveries {
		if d.Confirmed {
			confirmed[d.Ack]++
		} else {
			unconfirmed++
		}
		if d.Sent.Sub(d.Received) > lockDuration {
			late++
		}
	}
	text := fmt.Sprintf("%d jobs, %d deliveries; confirmed: %v; unconfirmed: %d; held past the lock: %d", len(h.jobs), len(h.deliveries), confirmed, unconfirmed, late)
	counts := []int{confirmed[accept], confirmed[release], confirmed[reject], unconfirmed}
	if h.group.ordered {
		for _, j := range h.jobs {
			if !j.NotBefore.IsZero() {
				delayed++
			}
		}
		text += fmt.Sprintf("; delayed: %d; dead letters: %d", delayed, len(h.letters))
		counts = append(counts, delayed, len(h.letters))
	}
	if slices.Contains(counts, 0) {
		return text, errNotProvoked
	}
	return text, nil
}

// checkRun checks the files of a run.
func checkRun(dir string) error {
	var failures []error
	for _, g := range groups {
		h, err := readHistory(dir, g)
		if err != nil {
			return err
		}
		text, err := h.summary()
		logf("group %s: %s", g.name, text)
		anomalies := h.check()
		printAnomalies(g.name, anomalies)
		if len(anomalies) > 0 {
			err = fmt.Errorf("group %s has %d anomalies", g.name, len(anomalies))
		}
		failures = append(failures, err)
	}
	return errors.Join(failures...)
}

// printAnomalies prints the number of each kind, and the first examples.
func printAnomalies(group string, anomalies []error) {
	for _, kind := range []error{errForeign, errUnfinished, errCameAgain, errOutOfOrder, errEarlyRetry, errEarlyDelay, errOverLimit} {
		found := slices.DeleteFunc(slices.Clone(anomalies), func(err error) bool { return !errors.Is(err, kind) })
		if len(found) > 0 {
			logf("group %s: %d records are %v, such as:\n%v", group, len(found), kind, errors.Join(found[:min(len(found), 3)]...))
		}
	}
}

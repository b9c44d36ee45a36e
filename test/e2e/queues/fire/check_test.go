//go:build linux

package main

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func at(ms int) time.Time { return time.UnixMilli(1e12 + int64(ms)) }

// got is a delivery that is not acknowledged.
func got(offset int64, count int32, asked, received int) delivery {
	return delivery{position: position{Offset: offset}, Count: count, Asked: at(asked), Received: at(received)}
}

// tried adds an acknowledgement that failed 10 ms later.
func (d delivery) tried(ack string, sent int) delivery {
	d.Ack, d.Sent, d.Settled = ack, at(sent), at(sent+10)
	return d
}

// did adds an acknowledgement that was confirmed 10 ms later.
func (d delivery) did(ack string, sent int) delivery {
	d = d.tried(ack, sent)
	d.Confirmed = true
	return d
}

func TestCheck(t *testing.T) {
	type ds = []delivery
	plain, ordered := groups[0], groups[1]
	one, sameKey := []job{{}}, []job{{position: position{Offset: 1}}, {}}
	twoKeys, delayed := []job{{}, {position: position{Offset: 1}, Key: "b"}}, []job{{NotBefore: at(100)}}
	dead, first := []letter{{Built: at(50)}}, got(0, 1, 0, 10)
	for name, c := range map[string]struct {
		history
		want error
	}{
		"accepted":               {history{plain, one, ds{first.did(accept, 20)}, nil}, nil},
		"confirmation lost":      {history{plain, one, ds{first.tried(accept, 20)}, nil}, nil},
		"rejected and skipped":   {history{plain, one, ds{first.did(reject, 20)}, nil}, nil},
		"dead-lettered":          {history{ordered, one, ds{first.did(reject, 20)}, dead}, nil},
		"never delivered":        {history{plain, one, nil, nil}, errUnfinished},
		"lost after a release":   {history{plain, one, ds{first.did(release, 20)}, nil}, errUnfinished},
		"lost after a failure":   {history{plain, one, ds{first.tried(accept, 20), got(0, 1, 40, 50)}, nil}, errUnfinished},
		"dead letter lost":       {history{ordered, one, ds{first.did(reject, 20)}, nil}, errUnfinished},
		"unknown record":         {history{plain, nil, ds{first}, nil}, errForeign},
		"wrong dead letter":      {history{ordered, one, ds{first.did(accept, 20)}, []letter{{Value: "x"}}}, errForeign},
		"came again":             {history{plain, one, ds{first.did(accept, 20), got(0, 1, 31, 40).did(accept, 50)}, nil}, errCameAgain},
		"response on its way":    {history{plain, one, ds{first.did(accept, 20), got(0, 1, 5, 40)}, nil}, nil},
		"again if unconfirmed":   {history{plain, one, ds{first.tried(accept, 20), got(0, 1, 31, 40).did(accept, 50)}, nil}, nil},
		"beyond the limit":       {history{ordered, one, ds{got(0, 5, 0, 10).did(accept, 20)}, nil}, errOverLimit},
		"retry in time":          {history{ordered, one, ds{first.did(release, 20), got(0, 2, 30, 520).did(accept, 600)}, nil}, nil},
		"retry early":            {history{ordered, one, ds{first.did(release, 20), got(0, 2, 30, 519).did(accept, 600)}, nil}, errEarlyRetry},
		"second retry early":     {history{ordered, one, ds{got(0, 2, 0, 10).did(release, 20), got(0, 3, 30, 900).did(accept, 950)}, nil}, errEarlyRetry},
		"retry after the expiry": {history{ordered, one, ds{first.did(release, 4000), got(0, 2, 3400, 3510).did(accept, 3600)}, nil}, nil},
		"delay kept":             {history{ordered, delayed, ds{got(0, 1, 0, 100).did(accept, 110)}, nil}, nil},
		"delay cut short":        {history{ordered, delayed, ds{got(0, 1, 0, 99).did(accept, 110)}, nil}, errEarlyDelay},
		"delay not asked for":    {history{plain, delayed, ds{first.did(accept, 20)}, nil}, nil},
		"in order":               {history{ordered, sameKey, ds{first.did(accept, 20), got(1, 1, 0, 25).did(accept, 40)}, nil}, nil},
		"key twice in flight":    {history{ordered, sameKey, ds{first.did(accept, 20), got(1, 1, 0, 15).did(accept, 40)}, nil}, errOutOfOrder},
		"two keys in flight":     {history{ordered, twoKeys, ds{first.did(accept, 20), got(1, 1, 0, 15).did(accept, 40)}, nil}, nil},
		"before the dead letter": {history{ordered, sameKey, ds{first.did(reject, 20), got(1, 1, 0, 40).did(accept, 60)}, dead}, errOutOfOrder},
		"key freed before commit": {history{ordered, sameKey, ds{
			first.tried(accept, 20), got(1, 1, 0, 25).tried(accept, 26), got(0, 1, 900, 910).did(accept, 920),
		}, nil}, errOutOfOrder},
	} {
		t.Run(name, func(t *testing.T) {
			anomalies := c.check()
			if len(anomalies) > 1 || !errors.Is(errors.Join(anomalies...), c.want) {
				t.Errorf("the anomalies are %v, want %v", anomalies, c.want)
			}
		})
	}
}

func TestJournalOfKilledWorker(t *testing.T) {
	dir, d := t.TempDir(), got(0, 1, 0, 10)
	journal := filepath.Join(dir, "plain-1.journal")
	err := errors.Join(appendLines(filepath.Join(dir, jobsFile), []job{{}}), appendLines(journal, []delivery{d, d.tried(accept, 20), d.did(accept, 20)}))
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(journal)
	if err := errors.Join(err, os.WriteFile(journal, text[:len(text)-5], 0o644)); err != nil {
		t.Fatal(err)
	}
	h, err := readHistory(dir, groups[0])
	if err != nil {
		t.Fatal(err)
	}
	if len(h.deliveries) != 1 || h.deliveries[0].Ack != accept || h.deliveries[0].Confirmed {
		t.Errorf("the deliveries are %+v, want one unconfirmed acceptance", h.deliveries)
	}
	if _, err := h.summary(); !errors.Is(err, errNotProvoked) {
		t.Errorf("the summary of so short a run returns %v", err)
	}
}

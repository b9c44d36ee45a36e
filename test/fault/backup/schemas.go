//go:build linux

package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
)

// An event is a record with a schema of its own, whose only field is named after the event's serial.
type event struct {
	schemaID int
	serial   int64
}

func fieldName(serial int64) string { return fmt.Sprintf(`"field%d"`, serial) }

func (t *site) register(ctx context.Context, serial int64) (event, error) {
	text := fmt.Sprintf(`{"type":"record","name":"Event","fields":[{"name":%s,"type":"long","default":0}]}`, fieldName(serial))
	id, err := t.schemas.RegisterSchema(ctx, eventsTopic+"-value", sr.Schema{Schema: text}, -1, -1)
	return event{schemaID: id, serial: serial}, err
}

func (e event) encode() []byte {
	header, _ := new(sr.ConfluentHeader).AppendEncode(nil, e.schemaID, nil) // never fails
	return binary.AppendVarint(header, e.serial)
}

func decodeEvent(r *kgo.Record) (event, error) {
	id, payload, err := new(sr.ConfluentHeader).DecodeID(r.Value)
	serial, _ := binary.Varint(payload)
	return event{schemaID: id, serial: serial}, err
}

func (o *original) writeEvents(ctx context.Context) error {
	cl, err := o.client(bankUser)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, cl.Close)
	for serial := int64(1); sleep(ctx, 100*time.Millisecond) == nil; serial++ {
		e, err := o.register(ctx, serial)
		if err != nil {
			continue // while a broker is down; checkProgress notices if it lasts
		}
		o.ledger.note(func(p *promises) { p.schemas = append(p.schemas, e) })
		r := &kgo.Record{Topic: eventsTopic, Key: e.encode(), Value: e.encode()}
		if cl.ProduceSync(ctx, r).FirstErr() == nil {
			o.ledger.noteRecord(r)
		}
	}
	return nil
}

// checkSchemas checks the schemas of all records and of the mark, and that a new one takes no id that was ever given out.
func (d *drill) checkSchemas(ctx context.Context) error {
	events := slices.Clone(d.mark.schemas)
	for _, r := range d.committed.of(eventsTopic) {
		e, err := decodeEvent(r)
		if err != nil {
			return fmt.Errorf("%v: %w", positionOf(r), err)
		}
		if !slices.Contains(events, e) {
			events = append(events, e)
		}
	}
	added, err := d.register(ctx, 0)
	if err != nil {
		return fmt.Errorf("a new schema: %w", err)
	}
	if slices.ContainsFunc(d.original.ledger.snapshot().schemas, func(e event) bool { return e.schemaID == added.schemaID }) {
		return fmt.Errorf("a new schema has id %d, which the old cluster has given out", added.schemaID)
	}
	for _, e := range events {
		s, err := d.schemas.SchemaByID(ctx, e.schemaID)
		if err != nil {
			return fmt.Errorf("schema %d: %w", e.schemaID, err)
		}
		if !strings.Contains(s.Schema, fieldName(e.serial)) {
			return fmt.Errorf("schema %d is %s, and was registered with %s", e.schemaID, s.Schema, fieldName(e.serial))
		}
	}
	return nil
}

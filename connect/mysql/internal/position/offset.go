package position

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/moldau/moldau/connect/internal/cdc"
)

// format is the version of the stored form.
const format = 1

// Offset returns the stored form.
func (p Position) Offset() map[string]any {
	offset := map[string]any{"format": int64(format), "gtids": p.GTIDs.String()}
	if p.Mark != (Mark{}) {
		offset["log"] = asJSON(p.Mark)
	}
	if p.Inherited != (Inherited{}) {
		offset["debezium"] = asJSON(p.Inherited)
	}
	if len(p.Pieces) > 0 {
		offset["pieces"] = asJSON(p.Pieces)
	}
	if len(p.Parts) > 0 {
		offset["snapshot"] = asJSON(p.Parts)
	}
	if p.Lost != (cdc.Verdict{}) {
		offset["lost"] = asJSON(p.Lost)
	}
	if p.Tracked {
		offset["tracked"] = true
	}
	if p.Signals.Topic != "" {
		offset["signals"] = asJSON(p.Signals)
	}
	if p.Made != 0 {
		offset["made_ns"] = asJSON(p.Made) // as a string, which no tool rounds
	}
	return offset
}

func asJSON(value any) string {
	text, _ := json.Marshal(value) // numbers and strings cannot fail
	return string(text)
}

// Parse is the inverse of [Position.Offset], and reads Debezium's offsets too. It returns the zero position for nil.
func Parse(offset map[string]any) (p Position, err error) {
	switch {
	case offset == nil:
		return p, nil
	case offset["format"] == nil:
		return parseDebezium(offset)
	case fmt.Sprint(offset["format"]) != fmt.Sprint(format):
		return p, errors.New(`the offset's "format" is not 1, so a later release wrote it; run that release, or delete the connector's offsets`)
	}
	p.Begun, p.Tracked = true, offset["tracked"] == true
	p.GTIDs, err = parseGTIDs(offset)
	err = errors.Join(err, fromJSON(offset, "debezium", &p.Inherited),
		fromJSON(offset, "log", &p.Mark), fromJSON(offset, "pieces", &p.Pieces), fromJSON(offset, "snapshot", &p.Parts),
		fromJSON(offset, "signals", &p.Signals), fromJSON(offset, "made_ns", &p.Made), fromJSON(offset, "lost", &p.Lost))
	return p, err
}

func parseGTIDs(offset map[string]any) (Set, error) {
	text, set := offset["gtids"].(string)
	if !set {
		return Set{}, errors.New(`the offset has no "gtids", and a file and position do not suffice; set it to the transactions that are delivered ` +
			"(on MariaDB: SELECT BINLOG_GTID_POS(file, pos)), or " + cdc.ResetAdvice)
	}
	return ParseSet(text)
}

func fromJSON(offset map[string]any, name string, into any) error {
	if text, _ := offset[name].(string); offset[name] != nil && json.Unmarshal([]byte(text), into) != nil {
		return fmt.Errorf("the offset's %q is not as the connector wrote it; restore it, or %s", name, cdc.ResetAdvice)
	}
	return nil
}

// parseDebezium reads an offset whose set lacks the transaction of the last event, and can lack those
// before the first that Debezium has seen. Like Debezium, it starts anew after an unfinished snapshot.
func parseDebezium(offset map[string]any) (Position, error) {
	inSnapshot := slices.Contains([]string{"true", "INITIAL"}, fmt.Sprint(offset["snapshot"]))
	if inSnapshot && fmt.Sprint(offset["snapshot_completed"]) != "true" {
		return Position{}, nil
	}
	for _, name := range []string{"incremental_snapshot_collections", "incremental_snapshot_maximum_key"} {
		if offset[name] != nil {
			return Position{}, errors.New("the offset is from the middle of an incremental snapshot; let Debezium finish that, " +
				"or remove the fields incremental_snapshot_* and request the tables with moldau connect snapshot")
		}
	}
	gtids, err := parseGTIDs(offset)
	p := Position{Begun: true, GTIDs: gtids.fromStart()}
	if offset["row"] != nil || offset["event"] != nil {
		p.Inherited.File, _ = offset["file"].(string)
		p.Inherited.Begin, _ = offset["pos"].(int64)
		p.Inherited.Events, _ = offset["event"].(int64)
		p.Inherited.Rows, _ = offset["row"].(int64)
	}
	return p, err
}

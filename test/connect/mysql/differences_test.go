//go:build manual

package mysql

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/moldau/moldau/test/connect/debezium"
)

// These are the differences of docs/reference/mysql-types.md. The scenario has rows in "after" in the
// snapshot, and deletes them to have them in "before" from the log.

var differences = []debezium.Difference{
	{Path: `/headers/__debezium\.context\.`, Reason: "they identify a run of Debezium for OpenLineage, which is not supported"},
	{Path: `numbers#.*/after/f$`, Ours: json.Number("1.2345678"), Reason: "Debezium's snapshot rounds a FLOAT to six digits"},
	{Path: `presets#.*/nullable(/default)?$`, Reason: "a default would be written instead of NULL"},
	{Path: `younger#.*/flag/type$`, Ours: "int8", Reason: "Debezium maps BOOLEAN by whether it has seen the CREATE TABLE"},
	{Path: `younger#.*/after/flag$`, Ours: json.Number("1"), Reason: "the same"},
	{Path: `younger#.*/r/type$`, Ours: "double", Reason: "the same for REAL, which is DOUBLE"},
	{Path: `times#.*/after/ts2$`, Ours: "2038-01-19T03:14:00.00Z", Reason: "Debezium drops the last zeros only in a snapshot"},
	{Path: `times#.*/after/ts6$`, Ours: "2038-01-19T03:14:00.000000Z", Reason: "the same"},
}

var differencesOf = map[*product][]debezium.Difference{
	mariaDB: {
		{Path: `bytes#.*/u$`, Ours: "00112233-4455-1677-8899-aabbccddee00", Reason: "Debezium moves a UUID's last zero bytes to its start"},
	},
	mySQL: {
		{Path: `^counted.*/v/parameters$`, Reason: "a masked field has no parameter that says so"},
		{Path: `^counted.*#5/.*/after/v$`, Reason: "a mask leaves NULL"},
		{Path: `presets#.*/ts/default$`, Ours: "2020-01-02T03:04:05Z", Reason: "Debezium takes the server's time for UTC"},
		{Path: `odd_times#.*/y$`, Ours: json.Number("0"), Reason: "Debezium makes 2000 or 1900 of the YEAR 0000"},
		{Path: `odd_times#.*/d$`, Ours: json.Number("-719162"), Reason: "Debezium makes 2001 of the year 1"},
		{Path: `odd_times#.*/after/dt$`, Ours: json.Number("-12219724800000"), Reason: "Debezium's snapshot moves the days that October 1582 lacks"},
		{Path: `^structured.*/after/ts\d?/hour$`, Ours: plus(-5), Reason: "Debezium's snapshot takes the server's time for UTC"},
		{Path: `^structured.*/after/ts\d?/minute$`, Ours: plus(-30), Reason: "the same"},
		{Path: `strings#.*/after/j$`, Ours: compacted, Reason: "Debezium's JSON has spaces only in a snapshot"},
		{Path: `strings#.*/before/j$`, Ours: `[1e20,1.50,"2020-01-02 03:04:05.600000","2020-01-02","01:02:03.000000","base64:type15:YQ=="]`,
			Reason: "Debezium spells these values as the server does only in a snapshot"},
	},
}

func plus(n int64) func(any) any {
	return func(theirs any) any {
		value, _ := theirs.(json.Number).Int64()
		return json.Number(fmt.Sprint(value + n))
	}
}

func compacted(theirs any) any {
	var out bytes.Buffer
	if err := json.Compact(&out, []byte(fmt.Sprint(theirs))); err != nil {
		return err
	}
	return out.String()
}

// expected leaves out BEGIN and END of transactions without events, and sorts the tables of the others,
// which Debezium has in the order of a hash map. It also gives a truncate event a thread.
func expected(theirs []debezium.Message) (ours []debezium.Message) {
	for _, m := range theirs {
		if m.Field("op") == "t" {
			m.Field("source").(map[string]any)["thread"] = json.Number("1")
		}
		tables, isEnd := m.Field("data_collections").([]any)
		slices.SortFunc(tables, func(a, b any) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
		if isEnd && len(tables) == 0 {
			ours = ours[:len(ours)-1]
		} else {
			ours = append(ours, m)
		}
	}
	return ours
}

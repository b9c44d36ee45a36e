package redact

import (
	"fmt"
	"strings"
	"testing"
)

func TestMessage(t *testing.T) {
	for text, want := range map[string]string{
		`topic "orders": value "a \" b" is wrong`:       `topic "orders": value "#" is wrong`,
		`group "a", "b": values "c", "d"`:               `group "a", "b": values "#"`,
		`status 500: "cut off`:                          `status 500: "#"`,
		"acks=0 failed: record 3: the value\nhas 4111":  "acks=0 failed: record 3: #",
		"member m left; client reason: bad key 7":       "member m left; client reason: #",
		"401 Unauthorized: no user hunter2":             "401 Unauthorized: #",
		"main.f({0xc000, 0x68756e}, 0x2)":               "main.f(...)",
		`Get "https://me:pw@h:1/hook/T0?x=1": refused`:  `Get "https://#@h:1/#": refused`,
		"http://a:1/k,http://t@b:2; retrying":           "http://a:1/#,http://#@b:2; retrying",
		"pg://me:p/w@db/x and pg://db?password=p@w":     "pg://# and pg://#",
		"jdbc:sqlserver://db;password=x":                "jdbc:sqlserver://db;#",
		"s3://bucket/prefix SSL://:1,SASL_SSL://[::]:2": "s3://bucket/prefix SSL://:1,SASL_SSL://[::]:2",
	} {
		if got := strings.ReplaceAll(Message(text), Mask, "#"); got != want {
			t.Errorf("%s\n got %s\nwant %s", text, got, want)
		}
	}
}

func FuzzQuotedValueIsMasked(f *testing.F) {
	f.Add(`" topic "`, `\`)
	f.Add("record 1: ", "\n")
	f.Fuzz(func(t *testing.T, before, after string) {
		if got := Message(fmt.Sprintf("the value %q is wrong", before+"canary"+after)); strings.Contains(got, "canary") {
			t.Fatal(got)
		}
	})
}

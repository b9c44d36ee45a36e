package certs

import (
	"encoding/asn1"
	"encoding/hex"
	"errors"
	"slices"
	"strings"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
)

// attribute is one TYPE=value of a distinguished name, with the value as it was encoded.
type attribute struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// attributeSET is a relative distinguished name. Its suffix makes encoding/asn1 expect a SET.
type attributeSET []attribute

// DistinguishedName formats a DER-encoded name as Java's X500Principal.getName does (RFC 2253),
// which is the form in Kafka's principals and ACLs. pkix.Name.String differs: it reorders
// attributes, knows other keywords and escapes less.
func DistinguishedName(der []byte) (string, error) {
	var sequence []attributeSET
	if rest, err := asn1.Unmarshal(der, &sequence); err != nil || len(rest) > 0 {
		return "", errors.New("the certificate's subject is malformed")
	}
	var names []string
	for _, set := range slices.Backward(sequence) {
		var parts []string
		for _, a := range set {
			parts = append(parts, a.String())
		}
		names = append(names, strings.Join(parts, "+"))
	}
	return strings.Join(names, ","), nil
}

var keywords = map[string]string{
	"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET", "2.5.4.10": "O", "2.5.4.11": "OU",
	"0.9.2342.19200300.100.1.25": "DC", "0.9.2342.19200300.100.1.1": "UID",
}

func (a attribute) String() string {
	name := a.Type.String()
	if keyword, ok := keywords[name]; ok {
		if text, ok := decodeString(a.Value); ok {
			return keyword + "=" + escapeValue(text)
		}
		name = keyword
	}
	return name + "=#" + hex.EncodeToString(a.Value.FullBytes)
}

func decodeString(v asn1.RawValue) (string, bool) {
	if v.Class != asn1.ClassUniversal {
		return "", false
	}
	switch v.Tag {
	case asn1.TagUTF8String, asn1.TagPrintableString, asn1.TagIA5String, asn1.TagGeneralString:
		return string(v.Bytes), true
	case asn1.TagT61String:
		text, err := charmap.ISO8859_1.NewDecoder().Bytes(v.Bytes)
		return string(text), err == nil
	case asn1.TagBMPString:
		text, err := unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM).NewDecoder().Bytes(v.Bytes)
		return string(text), err == nil
	}
	return "", false
}

func escapeValue(text string) string {
	const padding = " \r" // escaped at either end only
	begin, end := len(text)-len(strings.TrimLeft(text, padding)), len(strings.TrimRight(text, padding))
	var out strings.Builder
	for i := range len(text) {
		switch c := text[i]; {
		case c == 0:
			out.WriteString(`\00`)
		case i < begin || i >= end || strings.IndexByte(`,=+<>#;"\`, c) >= 0:
			out.Write([]byte{'\\', c})
		default:
			out.WriteByte(c)
		}
	}
	return out.String()
}

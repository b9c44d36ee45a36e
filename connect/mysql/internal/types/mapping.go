package types

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
)

// Describe returns the columns of a table's events.
func (o Options) Describe(columns []Column) ([]cdc.Column, error) {
	described := make([]cdc.Column, len(columns))
	for i, c := range columns {
		if err := c.check(); err != nil {
			return nil, err
		}
		described[i] = cdc.Column{Name: c.Name, Key: c.Key, NotNull: c.NotNull, Map: func(form cdc.Form) *cdc.Mapping { return o.field(c, form) }}
	}
	return described, nil
}

func (c Column) check() error {
	if c.unreadable != "" {
		return fmt.Errorf("column %s cannot be captured: %s, or exclude the table", c.Name, c.unreadable)
	}
	return nil
}

func (o Options) field(c Column, form cdc.Form) *cdc.Mapping {
	m := o.mapping(c, form)
	m.Schema.Optional = form.Optional
	// An optional field has no default, which converters would write instead of NULL. Java refuses that of a struct.
	if c.preset.known && !form.Optional && !form.Hidden && m.Schema.Type != connect.TypeStruct {
		m.Schema.Default = o.defaultOf(c, form)
	}
	return m
}

func (o Options) defaultOf(c Column, form cdc.Form) any {
	c.encoding = nil
	if c.Type == "timestamp" && c.preset.text == computedTime { // it has no fraction
		c.Scale = 0
	}
	value, err := o.mapping(c, form).Parse(c.preset.text)
	if err != nil && !cdc.IsLoss(err) {
		return nil
	}
	return value
}

func (o Options) mapping(c Column, form cdc.Form) *cdc.Mapping {
	if form.Text {
		return c.text()
	}
	switch c.family() {
	case integers:
		return o.integer(c)
	case floats:
		return c.float()
	case decimals:
		return o.decimal(c)
	case bits:
		return c.bits()
	case dates, times:
		return o.temporal(c)
	case octets:
		return c.binary(cdc.BinaryEncoder(o.binaryMode))
	case choices:
		return c.choice()
	case documents:
		return &cdc.Mapping{Schema: cdc.Named(connect.TypeString, "data.Json"), Parse: func(cell string) (any, error) { return c.encoding.parse(compact(cell)) }}
	case shapes:
		return c.shape()
	case vectors:
		return vector()
	}
	m := c.text()
	if c.Type == "uuid" {
		m.Schema = cdc.Named(connect.TypeString, "data.Uuid")
	}
	return m
}

func plain(t connect.Type, parse func(cell string) (any, error)) *cdc.Mapping {
	return &cdc.Mapping{Schema: &connect.Schema{Type: t}, Parse: parse}
}

// text maps any type to a string, and bytes to hexadecimal digits.
func (c Column) text() *cdc.Mapping {
	m := plain(connect.TypeString, c.encoding.parse)
	switch c.family() {
	case characters:
		m.Characters = c.Length
	case octets, shapes, vectors:
		return c.binary(hex.EncodeToString)
	case identifiers:
		m.Parse = c.parseIdentifier
	case choices:
		m.Parse = c.choice().Parse
	case integers, decimals, bits:
		m.Numeric = true
	case floats:
		m.Numeric = true
		if c.Type == "float" {
			m.Parse = shortenFloat
		}
	}
	return m
}

func shortenFloat(cell string) (any, error) {
	f, err := strconv.ParseFloat(cell, 32)
	return strconv.FormatFloat(f, 'g', -1, 32), err
}

func (c *charset) parse(cell string) (any, error) {
	text, loss := c.decode(cell)
	return cdc.Lossy(text, loss != nil, loss)
}

var lossOfEmpty = &cdc.Loss{Reason: "the column has an empty member, whose text is that of no member", Chosen: true}

func (c Column) choice() *cdc.Mapping {
	s := cdc.Named(connect.TypeString, "data.Enum")
	if c.Type == "set" {
		s = cdc.Named(connect.TypeString, "data.EnumSet")
	}
	allowed := make([]string, len(c.Members))
	for i, member := range c.Members {
		allowed[i] = strings.ReplaceAll(member, ",", `\,`)
	}
	s.Parameters = map[string]string{"allowed": strings.Join(allowed, ",")}
	empty := slices.Index(c.Members, "")
	return &cdc.Mapping{Schema: s, Parse: func(cell string) (any, error) {
		number, label, _ := strings.Cut(cell, ":")
		value, err := c.encoding.parse(label)
		if err != nil || empty < 0 {
			return value, err
		}
		n, _ := strconv.ParseUint(number, 10, 64) // a default has none
		return cdc.Lossy(value, c.Type == "enum" && n == 0 || c.Type == "set" && n>>empty&1 == 1, lossOfEmpty)
	}}
}

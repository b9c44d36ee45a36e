package transforms

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/values"
)

// depthMax bounds the nesting of a payload that is expanded.
const depthMax = 100

// expand turns the text of a JSON object into a struct, whose schema it infers. It returns any other
// text as it is.
func expand(payload connect.Data) (connect.Data, error) {
	text := payload.Value.(string)
	object := gjson.Parse(text)
	if !object.IsObject() || !json.Valid([]byte(text)) {
		return payload, nil
	}
	schema := &connect.Schema{Optional: true}
	if err := widen(schema, object, "payload", 0); err != nil {
		return payload, err
	}
	if err := checkExact(schema, object); err != nil {
		return payload, err
	}
	return connect.Data{Schema: schema, Value: valueOf(schema, object)}, nil
}

// checkExact returns an error if a value of s would lose digits of v, or a member whose name repeats.
func checkExact(s *connect.Schema, v gjson.Result) error {
	switch {
	case v.IsObject():
		seen, places := map[string]bool{}, fieldPlaces(s)
		for key, value := range v.ForEach {
			if seen[key.Str] {
				return fmt.Errorf("%s has the name %.100q twice", s.Name, key.Str)
			}
			seen[key.Str] = true
			if i, ok := places[key.Str]; ok {
				if err := checkExact(s.Fields[i].Schema, value); err != nil {
					return values.InField(key.Str, err)
				}
			}
		}
	case v.IsArray():
		for _, element := range v.Array() {
			if err := checkExact(s.Value, element); err != nil {
				return err
			}
		}
	case v.Type == gjson.Number && s.Type == connect.TypeFloat64:
		if f, err := values.ParseFloat(v.Raw, s.Type); err != nil || !values.IsShortestForm(v.Raw, f) {
			return errors.New("the number would be rounded as a float64")
		}
	}
	return nil
}

// numberRank orders the types of numbers by what they can hold.
var numberRank = map[connect.Type]int{connect.TypeInt32: 1, connect.TypeInt64: 2, connect.TypeFloat64: 3}

func typeOf(v gjson.Result) connect.Type {
	switch {
	case v.IsObject():
		return connect.TypeStruct
	case v.IsArray():
		return connect.TypeArray
	case v.IsBool():
		return connect.TypeBoolean
	case v.Type == gjson.String:
		return connect.TypeString
	case strings.ContainsAny(v.Raw, ".eE"):
		return connect.TypeFloat64
	}
	if n, err := strconv.ParseInt(v.Raw, 10, 64); err != nil {
		return ""
	} else if n < math.MinInt32 || n > math.MaxInt32 {
		return connect.TypeInt64
	}
	return connect.TypeInt32
}

// widen changes s, which has no Type at first, so that it also describes v, which is not null.
func widen(s *connect.Schema, v gjson.Result, path string, depth int) (err error) {
	switch t := typeOf(v); {
	case t == "":
		return fmt.Errorf("%s has a whole number of more than 64 bits", path)
	case depth > depthMax:
		return fmt.Errorf("it is nested more than %d deep", depthMax)
	case s.Type == "" || numberRank[s.Type] > 0 && numberRank[t] > numberRank[s.Type]:
		s.Type = t
	case s.Type != t && (numberRank[t] == 0 || numberRank[s.Type] == 0):
		return fmt.Errorf("%s mixes the types %s and %s", path, s.Type, t)
	}
	switch s.Type {
	case connect.TypeArray:
		return widenArray(s, v, path, depth)
	case connect.TypeStruct:
		s.Name = path
		places := fieldPlaces(s)
		for key, value := range v.ForEach {
			if value.Type == gjson.Null {
				continue
			}
			if _, ok := places[key.Str]; !ok {
				places[key.Str], s.Fields = len(s.Fields), append(s.Fields, connect.Field{Name: key.Str, Schema: &connect.Schema{Optional: true}})
			}
			if err := widen(s.Fields[places[key.Str]].Schema, value, path+"."+key.Str, depth+1); err != nil {
				return err
			}
		}
	}
	return nil
}

func widenArray(s *connect.Schema, v gjson.Result, path string, depth int) error {
	if s.Value == nil {
		s.Value = new(connect.Schema)
	}
	for _, element := range v.Array() {
		if s.Value.Optional = s.Value.Optional || !element.IsObject(); element.Type == gjson.Null {
			continue
		}
		if err := widen(s.Value, element, path, depth+1); err != nil {
			return err
		}
	}
	return nil
}

func fieldPlaces(s *connect.Schema) map[string]int {
	places := make(map[string]int, len(s.Fields))
	for i, f := range s.Fields {
		places[f.Name] = i
	}
	return places
}

// valueOf also completes s: an array that never had an element is one of strings.
func valueOf(s *connect.Schema, v gjson.Result) any {
	if v.Type == gjson.Null {
		return nil
	}
	switch s.Type {
	case connect.TypeStruct:
		result, places := connect.NewStruct(s), fieldPlaces(s)
		for key, value := range v.ForEach {
			if i, ok := places[key.Str]; ok {
				result.Values[i] = valueOf(s.Fields[i].Schema, value)
			}
		}
		return result
	case connect.TypeArray:
		if s.Value.Type == "" {
			s.Value.Type, s.Value.Optional = connect.TypeString, true
		}
		elements := []any{}
		for _, element := range v.Array() {
			elements = append(elements, valueOf(s.Value, element))
		}
		return elements
	case connect.TypeInt32:
		return int32(v.Int())
	case connect.TypeInt64:
		return v.Int()
	}
	return v.Value()
}

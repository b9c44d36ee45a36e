package cdc

import "testing"

func TestNames(t *testing.T) {
	for _, c := range []struct {
		naming                  Naming
		table, topic, namespace string
	}{
		{Naming{}, "order_items", "my-db.s.order_items", "my-db.s.order_items"},
		{Naming{}, "да.1", "my-db.s.__.1", "my-db.s.__.1"},
		{Naming{Schemas: "avro"}, "1 a", "my-db.s.1_a", "my_db.s._1_a"},
		{Naming{Schemas: "avro_unicode"}, "д_", "my-db.s.__", "my_u002ddb.s._u0434_u005f"},
		{Naming{EscapeTopics: true}, "д._😀", "my-db.s._u0434_u002e_u005f_ud83d_ude00", "my-db.s._u0434_u002e_u005f_ud83d_ude00"},
	} {
		o := Options{Prefix: "my-db", Naming: c.naming}
		if topic, namespace := o.Topic("s", c.table), o.namespace("s", c.table); topic != c.topic || namespace != c.namespace {
			t.Errorf("%+v: got %s and %s", c, topic, namespace)
		}
	}
}

package cdc

import (
	"time"

	"github.com/moldau/moldau/connect"
)

// Heartbeat says how a task shows that it is streaming. It does not if Interval is zero.
type Heartbeat struct {
	Interval time.Duration
	Topic    string
	// Query is the user's statement that runs with each heartbeat, or is empty.
	Query string
}

var (
	heartbeatKey = &connect.Schema{Type: connect.TypeStruct, Name: "io.debezium.connector.common.ServerNameKey", Version: 1,
		Fields: []connect.Field{Field("serverName", String)}}
	heartbeatValue = &connect.Schema{Type: connect.TypeStruct, Name: "io.debezium.connector.common.Heartbeat", Version: 1,
		Fields: []connect.Field{Field("ts_ms", Int64)}}
)

// Heartbeat returns the record that shows that the capture is alive.
func (o *Options) Heartbeat(topic string, now time.Time) connect.Record {
	return connect.Record{
		Topic: topic,
		Key:   connect.Data{Schema: heartbeatKey, Value: &connect.Struct{Schema: heartbeatKey, Values: []any{o.Prefix}}},
		Value: connect.Data{Schema: heartbeatValue, Value: &connect.Struct{Schema: heartbeatValue, Values: []any{now.UnixMilli()}}},
	}
}

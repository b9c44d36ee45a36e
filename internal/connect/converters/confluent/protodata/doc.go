// Package protodata maps between Connect's data and Protocol Buffers as Confluent's Protobuf converter
// does.
//
// Encoders and decoders are compiled once for a message type, and go straight between Connect's values
// and the wire format. An encoder matches fields by name, so it can also write a message type that was
// not derived from the Connect schema. Neither handles the message indexes of a payload.
package protodata

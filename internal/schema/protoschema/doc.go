// Package protoschema implements schema.Schema for Protocol Buffers.
package protoschema

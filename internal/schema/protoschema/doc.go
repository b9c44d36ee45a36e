// Package protoschema implements schema.Schema for Protocol Buffers.
//
// A schema arrives as the text of a .proto file or as a FileDescriptorProto in base64. Both are
// compiled to a descriptor, and the canonical text is printed from that.
package protoschema

//go:build linux

// Command fire tests two instances of the schema registry as processes. run.sh starts it.
//
// Clients register new schemas through both instances, read each id from the other one, and delete some
// permanently. Meanwhile the writer is killed or paused, again and again, and after each fault writes
// must go on. No acknowledged id may stand for two schemas, and at the end a fresh instance must have
// every acknowledged schema that was not deleted, under its id and its subject.
//
// With -start it measures instead how an instance starts on 10,000 schemas.
package main

// Package streamscmd implements moldau streams, which resets a Streams application. It reads the
// application's manifest topic to learn which internal topics it may delete.
package streamscmd

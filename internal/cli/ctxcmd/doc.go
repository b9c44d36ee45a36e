// Package ctxcmd implements moldau ctx, which edits the user's file of contexts. Package remote
// owns that file and applies it to other commands.
package ctxcmd

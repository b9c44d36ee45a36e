// Package display formats the output of commands: tables, JSON, progress bars and values that may
// be unknown.
//
// Names, keys and values are chosen by other users of a cluster, and may contain escape sequences.
// [GuardTerminal] escapes those in everything that is written to a terminal. [SafeText] also
// escapes line ends, for text that must stay within one line or table cell.
//
// A [ProgressBar] draws from a timer, under its own mutex. The package starts no other goroutines.
package display

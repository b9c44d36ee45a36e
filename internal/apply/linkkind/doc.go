// Package linkkind defines the section links of moldau apply.
//
// Promotions, failovers and reversals are an operator's decisions, which no file makes or takes back:
// a link that has ended is left alone, and one that was removed after its topics became writable is
// not created again.
package linkkind

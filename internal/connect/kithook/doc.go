// Package kithook lets our own tests choose how package connecttest runs its subtests, such as in
// virtual time. It is a package of its own so that the choice is no part of the public API.
package kithook

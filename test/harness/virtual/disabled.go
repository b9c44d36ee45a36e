//go:build !synctests

package virtual

const enabled = false

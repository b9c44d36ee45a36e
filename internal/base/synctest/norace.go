//go:build !race

package synctest

func enter() (leave func()) { return func() {} }

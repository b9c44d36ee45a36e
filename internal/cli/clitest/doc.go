// Package clitest holds the fixtures that the tests of several command packages share: a fake
// broker, a buffer that is safe for concurrent use, and an endless input. Only tests import it.
package clitest

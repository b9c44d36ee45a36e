package streams_test

import (
	"fmt"
	"io"
	"testing"
)

// exampleT stands for the *testing.T that a test would give to streamstest.New.
type exampleT struct{ testing.TB }

func (exampleT) Helper()                           {}
func (exampleT) Cleanup(func())                    {}
func (exampleT) Output() io.Writer                 { return io.Discard }
func (exampleT) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

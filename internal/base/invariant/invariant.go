package invariant

import "fmt"

// mode is "strict" where the linker sets it so. Unlike a build tag, that lets tests and the program
// share their compiled packages.
var mode string

// Enabled tells whether a broken invariant panics, and whether expensive ones are checked.
var Enabled = mode == "strict"

// Suspend gives a test the behaviour of production until it calls resume. No other test may run meanwhile.
func Suspend() (resume func()) {
	before := Enabled
	Enabled = false
	return func() { Enabled = before }
}

// Violation is the error of a broken invariant.
type Violation struct{ What string }

func (v *Violation) Error() string { return "invariant broken: " + v.What }

// Check returns nil where holds is true. Otherwise it panics if Enabled, and
// returns a *Violation if not.
func Check(holds bool, format string, args ...any) error {
	if holds {
		return nil
	}
	v := &Violation{What: fmt.Sprintf(format, args...)}
	if Enabled {
		panic(v)
	}
	return v
}

package invariant

import "fmt"

// Violation is the error of a broken invariant.
type Violation struct{ What string }

func (v *Violation) Error() string { return "invariant broken: " + v.What }

// Check returns nil where holds is true. Otherwise it panics in test builds and
// returns a *Violation in others.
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

package join

import "github.com/moldau/moldau/streams/internal/operator"

// Kind says which sides have a result without a partner.
type Kind string

// The kinds, as descriptions show them.
const (
	Inner Kind = "join"
	Left  Kind = "left-join"
	Outer Kind = "outer-join"
)

// Yields reports whether there is a result when the given sides are present.
func (k Kind) Yields(left, right bool) bool {
	return left && right || left && k != Inner || right && k == Outer
}

// Func computes a result. It is only called with sides for which the join's Kind yields one.
type Func[K, L, R, O any] func(key K, left operator.Row[L], right operator.Row[R]) O

func (f Func[K, L, R, O]) flipped() Func[K, R, L, O] {
	return func(key K, right operator.Row[R], left operator.Row[L]) O { return f(key, left, right) }
}

// writeRow writes a row of a result table. If quiet is set, it does not emit the deletion of a key
// that has no row.
func writeRow[K, O any](result *operator.KeyValues[K, O], key K, row operator.Row[O], quiet bool) {
	if entry := result.Entry(key); row.OK || !quiet || entry.Value() != nil {
		result.Write(entry, key, row)
	}
}

package objstore

// An Op is a method of a [Store].
type Op uint8

// The operations, in the order of the methods.
const (
	OpPut Op = iota
	OpCreate
	OpGet
	OpGetRange
	OpList
	OpDelete
	opCount
)

var opNames = [opCount]string{"put", "create", "get", "get_range", "list", "delete"}

// String returns the operation's label in metrics.
func (op Op) String() string { return opNames[op] }

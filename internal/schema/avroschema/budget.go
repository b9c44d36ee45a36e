package avroschema

import "github.com/moldau/moldau/internal/schema"

// The limits of a value. Values such as null and an empty record take no bytes, and a long name or
// default takes one or none, so the length of the input alone bounds neither time nor memory.
const (
	valueDepthMax = 1000

	valuesBase    = 1 << 18
	valuesPerByte = 64
)

// A budget keeps the work on one value proportional to the length of the input.
type budget struct {
	values    int64 // that may still be visited
	outputEnd int64 // the length that the output may reach
}

func newBudget(input, outputStart int) budget {
	return budget{
		values:    valuesBase + valuesPerByte*int64(input),
		outputEnd: int64(outputStart) + schema.OutputBytesMax(input),
	}
}

// spend accounts for a visit to one value.
func (b *budget) spend(depth, output int) *valueError {
	b.values--
	switch {
	case depth > valueDepthMax:
		return limitf("the value nests more than %d deep", valueDepthMax)
	case b.values < 0:
		return limitf("the value has too many parts for its length")
	case int64(output) > b.outputEnd:
		return limitf("%v", schema.ErrOutputTooLong)
	}
	return nil
}

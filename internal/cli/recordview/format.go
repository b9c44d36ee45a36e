package recordview

import (
	"errors"

	"github.com/moldau/moldau/internal/client/admin/records"
)

const formatNames = "auto, text, binary, or Java's int16, int32, int64, float32 or float64"

// formatFlag is --key-format or --value-format.
type formatFlag records.Format

func (f *formatFlag) Set(text string) error {
	format := records.Format(text)
	if !format.IsNumber() && format != records.Auto && format != records.Text && format != records.Binary {
		return errors.New("it must be " + formatNames)
	}
	*f = formatFlag(format)
	return nil
}

func (f *formatFlag) String() string { return string(*f) }
func (f *formatFlag) Type() string   { return "format" }

package command

import (
	"errors"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/moldau/moldau/internal/base/units"
)

// AcceptUnits makes flags of cmd and its subcommands accept the units of package units. It applies
// to durations, and to numbers named --size or --*-bytes.
func AcceptUnits(cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		switch kind := f.Value.Type(); {
		case kind == "duration":
			f.Value = durationFlag{f.Value}
			if f.DefValue == "0s" {
				f.DefValue = "0" // which the help leaves out
			}
		case strings.HasPrefix(kind, "int") && (f.Name == "size" || strings.HasSuffix(f.Name, "-bytes")):
			f.Value = sizeFlag{f.Value}
		}
	})
	for _, sub := range cmd.Commands() {
		AcceptUnits(sub)
	}
}

type durationFlag struct{ pflag.Value }

func (f durationFlag) Set(text string) error {
	d, err := units.ParseDuration(text)
	if err != nil {
		return err
	}
	return f.Value.Set(d.String())
}

type sizeFlag struct{ pflag.Value }

func (f sizeFlag) Set(text string) error {
	if _, err := strconv.ParseInt(text, 0, 64); err == nil { // as pflag reads it
		return f.Value.Set(text)
	}
	n, err := units.ParseBytes(text)
	if err != nil {
		return err
	}
	return f.Value.Set(strconv.FormatInt(n, 10))
}

func (sizeFlag) Type() string { return "size" }

// ByteRate is a flag value in bytes per second. It implements pflag.Value.
type ByteRate int64

func (r *ByteRate) Set(text string) error {
	n, err := units.ParseByteRate(strings.ReplaceAll(text, "b", "B")) // released versions accept Mb for MB
	if err != nil {
		return err
	}
	if n < 1 {
		return errors.New("it must be a whole number above 0, optionally followed by a unit such as MB or MiB")
	}
	*r = ByteRate(n)
	return nil
}

func (r *ByteRate) String() string { return strconv.FormatInt(int64(*r), 10) }
func (r *ByteRate) Type() string   { return "rate" }

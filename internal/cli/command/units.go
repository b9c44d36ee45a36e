package cli

import (
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/moldau/moldau/internal/base/units"
)

// acceptUnits makes package units the parser of the flags of cmd and its subcommands that are
// durations, or numbers named --size or --*-bytes.
func acceptUnits(cmd *cobra.Command) {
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
		acceptUnits(sub)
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

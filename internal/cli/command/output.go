package command

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// OutputFlag is the -o flag, which selects a table or text for people, or JSON for programs.
type OutputFlag struct{ Format string }

// Add adds -o to cmd. The first format is the default.
func (o *OutputFlag) Add(cmd *cobra.Command, formats ...string) {
	cmd.Flags().StringVarP(&o.Format, "output", "o", formats[0], "output format: "+strings.Join(formats, " or "))
	CompleteChoices(cmd, "output", formats...)
	check := cmd.PreRunE
	cmd.PreRunE = func(cmd *cobra.Command, args []string) error {
		if o.Format == "table" || o.Format == "text" { // both mean the human-readable format
			o.Format = formats[0]
		}
		if !slices.Contains(formats, o.Format) {
			return Usagef("-o %s: it must be %s", o.Format, strings.Join(formats, " or "))
		}
		if check != nil {
			return check(cmd, args)
		}
		return nil
	}
}

// JSON reports whether the output is JSON.
func (o *OutputFlag) JSON() bool { return o.Format == "json" }

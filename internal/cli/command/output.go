package command

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// OutputFlag is -o: a table for people or JSON for programs.
type OutputFlag struct{ Format string }

func (o *OutputFlag) Add(cmd *cobra.Command, formats ...string) {
	cmd.Flags().StringVarP(&o.Format, "output", "o", formats[0], "output format: "+strings.Join(formats, " or "))
	CompleteChoices(cmd, "output", formats...)
	check := cmd.PreRunE
	cmd.PreRunE = func(cmd *cobra.Command, args []string) error {
		if o.Format == "table" || o.Format == "text" { // either names the form for people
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

func (o *OutputFlag) JSON() bool { return o.Format == "json" }

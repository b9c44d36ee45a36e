package cli

import (
	"encoding/json"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// outputFlag is -o: a table for people or JSON for programs.
type outputFlag struct{ format string }

func (o *outputFlag) add(cmd *cobra.Command, formats ...string) {
	cmd.Flags().StringVarP(&o.format, "output", "o", formats[0], "output format: "+strings.Join(formats, " or "))
	completeChoices(cmd, "output", formats...)
	check := cmd.PreRunE
	cmd.PreRunE = func(cmd *cobra.Command, args []string) error {
		if o.format == "table" || o.format == "text" { // either names the form for people
			o.format = formats[0]
		}
		if !slices.Contains(formats, o.format) {
			return usagef("-o %s: it must be %s", o.format, strings.Join(formats, " or "))
		}
		if check != nil {
			return check(cmd, args)
		}
		return nil
	}
}

func (o *outputFlag) json() bool { return o.format == "json" }

// printJSON writes one indented value.
func printJSON(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	return e.Encode(v)
}

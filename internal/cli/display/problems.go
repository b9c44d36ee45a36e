package display

import (
	"fmt"
	"io"

	"github.com/moldau/moldau/internal/client/admin"
)

// PrintProblems lists problems, each after prefix. Consecutive problems that share a remedy show it
// once.
func PrintProblems(out io.Writer, prefix string, problems []admin.Problem) {
	for i, w := range problems {
		if i == 0 || problems[i-1].Do != w.Do {
			fmt.Fprintln(out)
		}
		fmt.Fprintf(out, "- %s%s\n", prefix, SafeText(w.What))
		if i == len(problems)-1 || problems[i+1].Do != w.Do {
			fmt.Fprintf(out, "  To do: %s\n", SafeText(w.Do))
		}
	}
}

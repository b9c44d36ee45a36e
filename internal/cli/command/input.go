package command

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/moldau/moldau/internal/base/settings"
)

// textBytesMax is the limit of ReadText. It is the most that a Connect worker accepts in a request.
const textBytesMax = 8 << 20

// ReadText returns the text of a file, or of standard input for "-", and its name for messages.
func (e *Env) ReadText(ctx context.Context, file string) (label, text string, err error) {
	label, in := "standard input", e.Stdin
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return "", "", fmt.Errorf("%w; check the path", err)
		}
		defer f.Close()
		label, in = file, f
	}
	var content []byte
	read := make(chan error, 1)
	go func() { // a read from a pipe or terminal cannot be cancelled
		var err error
		content, err = io.ReadAll(io.LimitReader(in, textBytesMax+1))
		read <- err
	}()
	select {
	case err = <-read:
	case <-ctx.Done():
		return "", "", ctx.Err()
	}
	if err == nil {
		text, err = settings.DecodeText(content)
	}
	switch {
	case len(content) > textBytesMax:
		return "", "", fmt.Errorf("%s is larger than the limit of %d MiB; check that it is the right file", label, textBytesMax>>20)
	case err != nil:
		return "", "", fmt.Errorf("cannot read %s: %w", label, err)
	case strings.TrimSpace(text) == "":
		return "", "", fmt.Errorf("%s is empty; --help shows what it should hold", label)
	}
	return label, text, nil
}

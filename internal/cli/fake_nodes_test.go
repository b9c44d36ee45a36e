package cli

import (
	"errors"
	"os"
	"time"
)

// failOn has the broker fail once a file is there.
func (f *fakeBroker) failOn(file string) {
	for {
		if _, err := os.Stat(file); err == nil {
			f.failed <- errors.New("every data directory is offline; repair one")
			return
		}
		time.Sleep(5 * time.Millisecond)
	}
}

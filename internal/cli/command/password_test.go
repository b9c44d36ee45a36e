package command

import (
	"strings"
	"testing"
)

func TestPasswordAsPeopleSaveIt(t *testing.T) {
	const want = "pass wörd"
	for _, saved := range []string{want, want + "\n", want + "\r\n", "\ufeff" + want + "\r\n  \r\n"} {
		if got, err := ReadNewPassword(strings.NewReader(saved)); got != want || err != nil {
			t.Errorf("%q is read as %q, %v", saved, got, err)
		}
	}
	for _, saved := range []string{"\n", "secret \n", "secret\nmore", "\xff\xfes\x00e\x00", strings.Repeat("secret", 1<<20)} {
		if _, err := ReadNewPassword(strings.NewReader(saved)); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%.20q: error %v", saved, err)
		}
	}
}

package plugins

import "testing"

func TestMaskUnknown(t *testing.T) {
	for _, c := range [][3]string{
		{"sasl.jaas.config", `M required password="a b";`, "********"},
		{"http.headers", "X-Key: k", "********"},
		{"azblob.account.key", "k", "********"},
		{"login", `M required username="u" password="a \" b";`, `M required username="u" password="********";`},
		{"login", `M required password="${env:P}";`, `M required password="${env:P}";`},
		{"body", `{"api_key": "k", "n": 1}`, `{"api_key": "********", "n": 1}`},
		{"dsn", "host=h password='a b' user=u", "host=h password='********' user=u"},
		{"url", "jdbc:sqlserver://h;password={a;b};user=u", "jdbc:sqlserver://h;password=********;user=u"},
		{"url", "jdbc:oracle:thin:u/p@h:1521/db", "jdbc:oracle:thin:u/********@h:1521/db"},
		{"url", "https://hooks.slack.com/services/T/B/x", "https://hooks.slack.com/services/********"},
		{"url", "https://u:p@h/${topic}?key=${key}&token=t", "https://u:********@h/${topic}?key=${key}&token=********"},
		{"extra", "Accept: a|Authorization: Bearer t", "Accept: a|Authorization: Bearer ********"},
		{"transforms.unwrap.add.headers", "op", "op"},
	} {
		if got := MaskUnknown(c[0], c[1]); got != c[2] {
			t.Errorf("%s=%s is shown as %s, want %s", c[0], c[1], got, c[2])
		}
	}
}

package console

import (
	"encoding/base64"
	"log/slog"
	"testing"

	"github.com/moldau/moldau/internal/console/mask"
	"github.com/moldau/moldau/internal/security/clientsec"
)

func TestMaskingOfAScriptWithAToken(t *testing.T) {
	rules, err := mask.Parse("m.yaml", []byte("version: 1\nrules:\n- {topics: t, hide: value, except: User:app}"))
	if err != nil {
		t.Fatal(err)
	}
	c, err := newConsole(Config{Logger: slog.New(slog.DiscardHandler), Cluster: Cluster{Login: true, UserClaim: "azp"}}, nil, rules)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for claims, want := range map[string]int{`{"azp":"app"}`: 0, `{"sub":"app","azp":"other"}`: 1, "opaque": 1} {
		token := "e30." + base64.RawURLEncoding.EncodeToString([]byte(claims)) + ".c2ln"
		if got := len(c.policy(newVisitor("app", "", new(clientsec.Security).AsBearer(token)))); got != want {
			t.Errorf("%s: %d rules, want %d", claims, got, want)
		}
	}
}

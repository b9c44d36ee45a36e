package mask

import (
	"encoding/base64"
	"testing"
)

func tokenOf(claims string) string {
	return "e30." + base64.RawURLEncoding.EncodeToString([]byte(claims)) + ".c2ln"
}

func TestWhomARuleAppliesTo(t *testing.T) {
	for _, c := range []struct {
		rule, claims string
		masked       bool
	}{
		{"except: User:ann", `{"sub":"ann"}`, false},
		{"except: User:ann", `{"sub":"Ann"}`, true},
		{"except: User:ann", `{"sub":"7","SUB":"ann","preferred_username":"ann","groups":["ann"]}`, true},
		{"except: Group:dpo", `{"sub":"7","groups":["a","dpo"]}`, false},
		{"except: Group:dpo", `{"sub":"dpo","groups":["/a/dpo"]}`, true},
		{"for: User:bob", `{"sub":"ann"}`, false},
		{"for: User:bob", `{"sub":"7","preferred_username":"Bob"}`, true},
		{"for: User:bob", `opaque`, true},
		{"for: Group:help", `{"sub":"ann","groups":[]}`, false},
		{"for: Group:help", `{"sub":"ann","groups":["/eu/Help"]}`, true},
		{"for: Group:help", `{"sub":"ann","groups":"a help"}`, true},
		{"for: Group:help", `{"sub":"ann","groups":[{"name":"help"}]}`, true},
		{"for: Group:help", `{"sub":"ann"}`, true},
		{"for: Group:help, except: User:ann", `{"sub":"ann","groups":["help"]}`, false},
	} {
		rules := rulesOf(t, "hide: value, "+c.rule)
		if masked := len(rules.For(rules.ViewerOf(tokenOf(c.claims), ""))) > 0; masked != c.masked {
			t.Errorf("%s, with %s: masked is %v", c.rule, c.claims, masked)
		}
	}
}

func TestChosenClaims(t *testing.T) {
	token := tokenOf(`{"sub":"7","azp":"app","upn":"ann","realm":{"roles":["dpo"]}}`)
	if v := new(Rules).ViewerOf(token, "azp"); v.User != "app" {
		t.Errorf("with the brokers' claim: %+v", v)
	}
	rules := &Rules{userClaim: "upn", groupsClaim: "realm.roles"}
	if v := rules.ViewerOf(token, "azp"); v.User != "ann" || !v.is(Entry{Text: "Group:dpo"}) {
		t.Errorf("with the file's claims: %+v", v)
	}
}

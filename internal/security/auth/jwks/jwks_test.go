package jwks

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rsa"
	"encoding/base64"
	"fmt"
	"math/big"
	"strings"
	"testing"
)

// pointWithShortX returns a key on P-256 whose x starts with a zero byte, and its coordinates.
func pointWithShortX(t *testing.T) (key *ecdsa.PublicKey, x, y []byte) {
	for secret := int64(1); ; secret++ {
		private, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), big.NewInt(secret).FillBytes(make([]byte, 32)))
		if err != nil {
			t.Fatal(err)
		}
		if point, _ := private.PublicKey.Bytes(); point[1] == 0 {
			return &private.PublicKey, point[1:33], point[33:]
		}
	}
}

func TestKeysAsProvidersWriteThem(t *testing.T) {
	url, standard := base64.RawURLEncoding.EncodeToString, base64.StdEncoding.EncodeToString
	modulus := []byte(strings.Repeat("\xfb\xff", 128))
	rsaKey := &rsa.PublicKey{N: new(big.Int).SetBytes(modulus), E: 65537}
	rsaWith := func(n, more string) string { return fmt.Sprintf(`{"kty":"RSA","e":"AQAB","n":%q%s}`, n, more) }
	ecKey, x, y := pointWithShortX(t)
	for text, want := range map[string]interface{ Equal(crypto.PublicKey) bool }{
		rsaWith(url(modulus)+"==", ""):                                                                         rsaKey,
		rsaWith(standard(modulus), ""):                                                                         rsaKey,
		rsaWith(url(append([]byte{0}, modulus...)), ""):                                                        rsaKey,
		rsaWith(url(modulus), `,"x5t":"`+strings.Repeat("0a", 20)+`"`):                                         rsaKey,
		rsaWith(url(modulus), `,"x5t#S256":"AA==","x5c":[""],"x5u":""`):                                        rsaKey,
		fmt.Sprintf(`{"kty":"EC","crv":"P-256","x":%q,"y":%q}`, url(x[1:]), standard(append([]byte{0}, y...))): ecKey,
	} {
		if set, err := Read(strings.NewReader(`{"keys":[` + text + `]}`)); err != nil || !want.Equal(set.Keys[0].Key) {
			t.Errorf("%s: %+v, %v", text, set, err)
		}
	}
}

const soundKey = `{"kty":"RSA","e":"AQAB","n":"-_8"}`

func TestSkippedKeysAreNamed(t *testing.T) {
	for text, want := range map[string]string{
		`{"kid":"k","kty":"oct","k":"AAAA"}`:                       `its kty is "oct"`,
		`{"kid":"k","kty":"RSA","use":"enc","e":"AQAB","n":"-_8"}`: "not a signing key",
		`{"kid":"k","kty":"RSA","e":"AQAB","n":"***"}`:             "not in base64",
		`{"kid":"k","kty":"RSA","e":"AQAB"}`:                       "missing n/e",
		`{"kid":"k","kty":"EC","crv":"P-256","x":"AQ","y":"AQ"}`:   "curve",
	} {
		set, err := Read(strings.NewReader(`{"keys":[` + soundKey + `,` + text + `]}`))
		if got := fmt.Sprint(set.Skipped); err != nil || len(set.Keys) != 1 || !strings.Contains(got, `key 2 with the kid "k"`) || !strings.Contains(got, want) {
			t.Errorf("%s: %s, %v; want %s", text, got, err, want)
		}
	}
}

func TestUnusableSets(t *testing.T) {
	for _, text := range []string{"", "<html>", `{"keys":[]}`, `{"keys":[{"kty":"oct","k":"AAAA"}]}`, strings.Repeat(" ", BytesMax+1)} {
		if _, err := Read(strings.NewReader(text)); err == nil {
			t.Errorf("%.50q was accepted", text)
		}
	}
}

func FuzzRead(f *testing.F) {
	f.Add(`{"keys":[` + soundKey + `,{"kty":"EC","crv":"P-521","x":"AA==","y":"/w"},{"kty":"OKP","crv":"Ed25519","x":"AA"},7]}`)
	f.Fuzz(func(t *testing.T, text string) {
		set, _ := Read(strings.NewReader(text))
		for _, key := range set.Keys {
			if !key.IsPublic() || !key.Valid() {
				t.Errorf("%q gives the key %+v", text, key)
			}
		}
	})
}

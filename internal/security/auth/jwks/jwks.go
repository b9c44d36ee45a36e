package jwks

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/go-jose/go-jose/v4"
)

// BytesMax limits a key set.
const BytesMax = 1 << 20

// ErrNotForSigning is the cause of skipping a key that is sound, but has another use.
var ErrNotForSigning = errors.New("it is not a signing key")

// A Set is the public signing keys of a key set, and the keys that are left out.
type Set struct {
	Keys    []jose.JSONWebKey
	Skipped []Skipped
}

// Skipped is a key that cannot verify tokens.
type Skipped struct {
	Number int // in the set, from 1
	KeyID  string
	Cause  error
}

func (s Skipped) String() string {
	return fmt.Sprintf("key %d with the kid %.100q is skipped: %.200v", s.Number, s.KeyID, s.Cause)
}

// Read fails if the set has no key that can verify a token.
func Read(r io.Reader) (Set, error) {
	data, err := io.ReadAll(io.LimitReader(r, BytesMax+1))
	if err != nil {
		return Set{}, err
	}
	if len(data) > BytesMax {
		return Set{}, fmt.Errorf("it is larger than %d bytes", BytesMax)
	}
	var document struct{ Keys []json.RawMessage }
	if err := json.Unmarshal(bytes.TrimPrefix(data, []byte("\uFEFF")), &document); err != nil {
		return Set{}, fmt.Errorf("it is not a JSON Web Key Set in UTF-8: %w", err)
	}
	var set Set
	for i, raw := range document.Keys {
		var m members
		if key, err := m.parse(raw); err != nil {
			set.Skipped = append(set.Skipped, Skipped{Number: i + 1, KeyID: m.KeyID, Cause: err})
		} else {
			set.Keys = append(set.Keys, key)
		}
	}
	const noKey = "it has no RSA, EC or Ed25519 signing key"
	switch {
	case len(set.Keys) > 0:
		return set, nil
	case len(set.Skipped) > 0:
		return Set{}, fmt.Errorf("%s; %s", noKey, set.Skipped[0])
	}
	return Set{}, errors.New(noKey + "; use the jwks_uri of the identity provider")
}

// members are those of a key that verifying needs. Certificates and thumbprints are not among them:
// providers write those in many ways, and nothing depends on them.
type members struct {
	Type      string `json:"kty"`
	KeyID     string `json:"kid,omitempty"`
	Algorithm string `json:"alg,omitempty"`
	Use       string `json:"use,omitempty"`
	Curve     string `json:"crv,omitempty"`
	N         string `json:"n,omitempty"`
	E         string `json:"e,omitempty"`
	X         string `json:"x,omitempty"`
	Y         string `json:"y,omitempty"`
}

// coordinateBytes is the length of a coordinate on each curve.
var coordinateBytes = map[string]int{"P-256": 32, "P-384": 48, "P-521": 66}

func (m *members) parse(raw []byte) (key jose.JSONWebKey, err error) {
	if err := json.Unmarshal(raw, m); err != nil {
		return key, err
	}
	if m.Use != "" && m.Use != "sig" {
		return key, ErrNotForSigning
	}
	if m.Type != "RSA" && m.Type != "EC" && m.Type != "OKP" {
		return key, fmt.Errorf("its kty is %q, and not RSA, EC or OKP", m.Type)
	}
	for _, number := range []*string{&m.N, &m.E, &m.X, &m.Y} {
		if *number, err = normalize(*number, coordinateBytes[m.Curve]); err != nil {
			return key, err
		}
	}
	strict, _ := json.Marshal(m) // strings cannot fail
	if err := key.UnmarshalJSON(strict); err != nil {
		return key, err
	}
	if !key.Valid() {
		return key, errors.New("it is incomplete")
	}
	return key, nil
}

// normalize turns a number in either alphabet of base64, with or without padding and line breaks, into
// base64url. Unless length is 0, it also adds or removes leading zeros to give it that many bytes.
func normalize(number string, length int) (string, error) {
	number = strings.NewReplacer("+", "-", "/", "_", "=", "").Replace(strings.Join(strings.Fields(number), ""))
	value, err := base64.RawURLEncoding.DecodeString(number)
	if err != nil {
		return "", errors.New("one of its numbers is not in base64")
	}
	if length > 0 && len(value) > 0 {
		value = bytes.TrimLeft(value, "\x00")
		value = append(make([]byte, max(0, length-len(value))), value...)
	}
	return base64.RawURLEncoding.EncodeToString(value), nil
}

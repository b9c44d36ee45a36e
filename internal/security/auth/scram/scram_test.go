package scram

import (
	"bytes"
	"crypto/pbkdf2"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"testing"
)

// The example of RFC 7677, section 3.
const (
	clientNonce = "rOprNGfwEbeRWgbNEkqO"
	serverNonce = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
	clientFirst = "n,,n=user,r=" + clientNonce
	clientFinal = "c=biws,r=" + clientNonce + serverNonce + ",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
)

func example(t testing.TB) (*Exchange, *Credential) {
	salt, _ := base64.StdEncoding.DecodeString("W22ZaJ0SNY7soEsUEjb6gQ==")
	c, err := SHA256.derive("pencil", salt, 4096)
	if err != nil {
		t.Fatal(err)
	}
	e, err := SHA256.Begin(clientFirst)
	if err != nil {
		t.Fatal(err)
	}
	e.serverNonce = serverNonce
	e.Challenge(c)
	return e, c
}

func TestRFC7677(t *testing.T) {
	e, c := example(t)
	if final, err := e.Verify(clientFinal); err != nil || final != "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=" {
		t.Fatalf("%q, %v", final, err)
	}
	if !SHA256.Matches(c, "pencil") || SHA256.Matches(c, "penci1") {
		t.Error("Matches is wrong")
	}
	e.Challenge(&Credential{Salt: c.Salt, Iterations: c.Iterations})
	if _, err := e.Verify(clientFinal); !errors.Is(err, ErrProof) {
		t.Errorf("a credential without keys: %v", err)
	}
}

func TestOnlyTheTwoNoncesAreAccepted(t *testing.T) {
	e, c := example(t)
	salted, _ := pbkdf2.Key(SHA256.newHash, "pencil", c.Salt, 4096, 32)
	for signed, want := range map[string]bool{
		"c=biws,r=" + clientNonce + serverNonce:                             true,
		"c=biws,r=" + clientNonce + clientNonce + serverNonce:               true,
		"c=biws,r=" + clientNonce + serverNonce + ",x=extension":            true,
		"c=biws,r=" + clientNonce + clientNonce + clientNonce + serverNonce: false,
		"c=biws,r=x" + clientNonce + serverNonce:                            false,
		"c=biws,r=" + clientNonce + clientNonce + serverNonce[:10]:          false,
		"c=biws,r=" + clientNonce + serverNonce + "x":                       false,
		"c=biws,r=" + serverNonce:                                           false,
		"c=eSws,r=" + clientNonce + serverNonce:                             false,
	} {
		proof := SHA256.mac(c.StoredKey, e.clientFirst+","+e.serverFirst+","+signed)
		subtle.XORBytes(proof, proof, SHA256.mac(salted, "Client Key"))
		if _, err := e.Verify(signed + ",p=" + encode(proof)); (err == nil) != want {
			t.Errorf("%s: %v", signed, err)
		}
	}
}

func TestNames(t *testing.T) {
	if e, err := SHA512.Begin("y,a=x=3D2C,n=a=2Cb=3D,r=1,tokenauth=false"); err != nil || e.User != "a,b=" || e.AuthorizationID != "x=2C" {
		t.Errorf("%+v, %v", e, err)
	}
	for _, bad := range []string{"", "n,,n=a", "n,,n=,r=1", "n,,n=a=b,r=1", "n,,n=a,r=", "p=tls-unique,,n=a,r=1", "n,,m=x,n=a,r=1", "n,a,n=a,r=1"} {
		if _, err := SHA256.Begin(bad); err == nil {
			t.Errorf("%q was accepted", bad)
		}
	}
}

func TestDecoyResemblesARealCredential(t *testing.T) {
	like := &Credential{Salt: []byte("1x9kq0z7m2abcdefg3hijklmn"), ServerKey: []byte("key"), Iterations: 8192}
	d := SHA256.Decoy("a", like)
	if d.Iterations != 8192 || len(d.Salt) != len(like.Salt) || len(bytes.Trim(d.Salt, "0123456789abcdefghijklmnopqrstuvwxyz")) > 0 {
		t.Errorf("%q with %d iterations", d.Salt, d.Iterations)
	}
	otherKey := &Credential{Salt: like.Salt, ServerKey: []byte("other")}
	if !bytes.Equal(d.Salt, SHA256.Decoy("a", like).Salt) || bytes.Equal(d.Salt, SHA256.Decoy("b", like).Salt) || bytes.Equal(d.Salt, SHA256.Decoy("a", otherKey).Salt) {
		t.Error("the salt must depend on the user and the key, and on nothing else")
	}
}

// The server's nonce is random, so no input may log in.
func FuzzExchange(f *testing.F) {
	f.Add(clientFirst, clientFinal)
	_, c := example(f)
	f.Fuzz(func(t *testing.T, first, final string) {
		e, err := SHA256.Begin(first)
		if err != nil {
			return
		}
		e.Challenge(c)
		if _, err := e.Verify(final); err == nil || e.User == "" {
			t.Fatalf("user %q: %v", e.User, err)
		}
		e.serverNonce = serverNonce // lets the fuzzer reach the proof
		_, _ = e.Verify(final)
	})
}

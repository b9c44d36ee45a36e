package scram

import (
	"bytes"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"hash"
)

// Mechanism is a hash function, by its number in Kafka's protocol.
type Mechanism int8

// The mechanisms.
const (
	SHA256 Mechanism = 1
	SHA512 Mechanism = 2
)

// Limits of a credential. Those of iterations are Kafka's.
const (
	IterationsMin = 4096
	IterationsMax = 16384
	SaltBytesMax  = 1024
)

// Valid reports whether m is SHA256 or SHA512. The other methods require that.
func (m Mechanism) Valid() bool { return m == SHA256 || m == SHA512 }

// String returns the name of the SASL mechanism.
func (m Mechanism) String() string {
	if m == SHA256 {
		return "SCRAM-SHA-256"
	}
	return "SCRAM-SHA-512"
}

// Size returns the length of a salted password, and of each key, in bytes.
func (m Mechanism) Size() int { return m.newHash().Size() }

func (m Mechanism) newHash() hash.Hash {
	if m == SHA256 {
		return sha256.New()
	}
	return sha512.New()
}

func (m Mechanism) sum(data []byte) []byte {
	h := m.newHash()
	h.Write(data)
	return h.Sum(nil)
}

func (m Mechanism) mac(key []byte, text string) []byte {
	h := hmac.New(m.newHash, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}

// Credential is what a server stores of a password. It converts to metadata.ScramCredential.
type Credential struct {
	Salt, StoredKey, ServerKey []byte
	Iterations                 int32
}

// FromSalted returns the credential for a password that a client has salted. It copies salt.
func (m Mechanism) FromSalted(salted, salt []byte, iterations int32) *Credential {
	return &Credential{
		Salt: bytes.Clone(salt), Iterations: iterations,
		StoredKey: m.sum(m.mac(salted, "Client Key")), ServerKey: m.mac(salted, "Server Key"),
	}
}

// FromPassword returns a credential with a random salt.
func (m Mechanism) FromPassword(password string) (*Credential, error) {
	salt := make([]byte, saltBytes)
	rand.Read(salt)
	return m.derive(password, salt, IterationsMin)
}

const saltBytes = 24

func (m Mechanism) derive(password string, salt []byte, iterations int32) (*Credential, error) {
	salted, err := pbkdf2.Key(m.newHash, password, salt, int(iterations), m.Size())
	if err != nil {
		return nil, err
	}
	return m.FromSalted(salted, salt, iterations), nil
}

// Matches reports whether c was made from password. It takes milliseconds of CPU.
func (m Mechanism) Matches(c *Credential, password string) bool {
	given, err := m.derive(password, c.Salt, c.Iterations)
	return err == nil && hmac.Equal(given.StoredKey, c.StoredKey)
}

// Decoy returns a credential for a user who has none, which no password matches. Its salt and
// iterations, which a server reveals before any proof, resemble those of the real credential like.
// They are the same whenever and wherever the arguments are, and cannot be computed without like's
// key. like is nil if there are no users.
func (m Mechanism) Decoy(user string, like *Credential) *Credential {
	if like == nil {
		like = &Credential{Salt: make([]byte, saltBytes), ServerKey: make([]byte, m.Size()), Iterations: IterationsMin}
	}
	// This fails only beyond 255 hashes of output, which is more than SaltBytesMax.
	salt, _ := hkdf.Key(sha256.New, like.ServerKey, nil, m.String()+user, len(like.Salt))
	const base36 = "0123456789abcdefghijklmnopqrstuvwxyz" // the salts of Kafka's tools
	if len(bytes.Trim(like.Salt, base36)) == 0 {
		for i, b := range salt {
			salt[i] = base36[int(b)%len(base36)]
		}
	}
	return &Credential{Salt: salt, Iterations: like.Iterations}
}

package bucket

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/moldau/moldau/internal/storage/objstore"
)

// ErrWrongKey means that a restore point was encrypted with another key.
var ErrWrongKey = errors.New("backup.key.file has another key than the one that the backup was encrypted with")

// SetSecrets encrypts the secrets of the point.
func (p *Point) SetSecrets(key *objstore.Key, secrets []byte) {
	p.KeyID = key.ID()
	p.SecretsName = "secrets-" + rand.Text()
	sized := binary.BigEndian.AppendUint32(nil, uint32(len(secrets)))
	p.Secrets = key.Encrypt(p.SecretsName, append(sized, secrets...))
}

// OpenSecrets returns the secrets of a point that has a KeyID. key may be nil.
func (p *Point) OpenSecrets(key *objstore.Key) ([]byte, error) {
	switch {
	case key == nil:
		return nil, ErrNoKey
	case key.ID() != p.KeyID:
		return nil, fmt.Errorf("%w (its fingerprint is %s, not %s)", ErrWrongKey, key.ID(), p.KeyID)
	}
	padded, err := key.Decrypt(p.SecretsName, p.Secrets)
	if err != nil {
		return nil, err
	}
	if len(padded) < 4 || int64(binary.BigEndian.Uint32(padded)) > int64(len(padded)-4) {
		return nil, damaged(p.key(), errors.New("its secrets are cut short"))
	}
	return padded[4:][:binary.BigEndian.Uint32(padded)], nil
}

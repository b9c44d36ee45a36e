package objstore

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/moldau/moldau/internal/base/checksum"
)

const (
	// KeyBytesMin is the length of the shortest secret. It is not stretched, so it must be random.
	KeyBytesMin = 32

	// Content is padded with zeros to whole chunks, so that a range can be read without the object's size.
	chunkBytes       = 4096
	sealedChunkBytes = chunkBytes + 16
)

// ErrDecrypt means that encrypted content is damaged, or was encrypted with another key.
var ErrDecrypt = errors.New("it cannot be decrypted: it is damaged, or the key is another")

// A Key encrypts content under names. A name must never be used for two different contents.
type Key struct{ secret []byte }

// NewKey returns the key of a secret.
func NewKey(secret []byte) (*Key, error) {
	if len(secret) < KeyBytesMin {
		return nil, fmt.Errorf("the key has %d bytes, and needs at least %d", len(secret), KeyBytesMin)
	}
	return &Key{secret: slices.Clone(secret)}, nil
}

// ID returns a fingerprint of the key, which is no secret. It is empty for a nil Key.
func (k *Key) ID() string {
	if k == nil {
		return ""
	}
	return hex.EncodeToString(k.derive("id")[:8])
}

func (k *Key) derive(info string) []byte {
	derived, _ := hkdf.Key(sha256.New, k.secret, []byte("moldau.backup.1"), info, 32) // only longer keys fail
	return derived
}

func (k *Key) cipher(name string) cipher.AEAD {
	block, _ := aes.NewCipher(k.derive("object " + name)) // the key has a valid size
	aead, _ := cipher.NewGCM(block)                       // and so has the block
	return aead
}

func chunkNonce(chunk int64) []byte {
	return binary.BigEndian.AppendUint64(make([]byte, 4, 12), uint64(chunk))
}

// Encrypt returns the encryption of content, which is padded.
func (k *Key) Encrypt(name string, content []byte) []byte {
	aead := k.cipher(name)
	sealed := make([]byte, 0, (len(content)/chunkBytes+1)*sealedChunkBytes)
	padded := make([]byte, chunkBytes)
	for chunk := range slices.Chunk(content, chunkBytes) {
		clear(padded[copy(padded, chunk):])
		sealed = aead.Seal(sealed, chunkNonce(int64(len(sealed)/sealedChunkBytes)), padded, nil)
	}
	return sealed
}

// Decrypt returns the content, with its padding, of what Encrypt has returned.
func (k *Key) Decrypt(name string, sealed []byte) ([]byte, error) { return k.decrypt(name, sealed, 0) }

func (k *Key) decrypt(name string, sealed []byte, firstChunk int64) (content []byte, err error) {
	aead := k.cipher(name)
	for chunk := range slices.Chunk(sealed, sealedChunkBytes) {
		number := firstChunk + int64(len(content)/chunkBytes)
		if content, err = aead.Open(content, chunkNonce(number), chunk, nil); err != nil {
			return nil, fmt.Errorf("reading %s: %w", name, ErrDecrypt)
		}
	}
	return content, nil
}

// Encrypted returns a store that encrypts the objects for which secret returns true. Those can be
// written only with Put and read only with GetRange, and listings have their encrypted sizes. If key
// is nil, both fail with noKey.
func Encrypted(store Store, key *Key, noKey error, secret func(key string) bool) Store {
	return encrypted{Store: store, key: key, noKey: noKey, secret: secret}
}

type encrypted struct {
	Store
	key    *Key
	noKey  error
	secret func(key string) bool
}

func (e encrypted) Put(ctx context.Context, key string, content *io.SectionReader, crc uint32) error {
	if !e.secret(key) {
		return e.Store.Put(ctx, key, content, crc)
	}
	if e.key == nil {
		return fmt.Errorf("writing %s: %w", key, e.noKey)
	}
	plain, err := readAll(content)
	if err == nil {
		err = checkCRC(checksum.Of(plain), crc)
	}
	if err != nil {
		return fmt.Errorf("writing %s: %w", key, err)
	}
	sealed := e.key.Encrypt(key, plain)
	return e.Store.Put(ctx, key, io.NewSectionReader(bytes.NewReader(sealed), 0, int64(len(sealed))), checksum.Of(sealed))
}

func (e encrypted) GetRange(ctx context.Context, key string, position int64, dst []byte) error {
	if !e.secret(key) {
		return e.Store.GetRange(ctx, key, position, dst)
	}
	if e.key == nil {
		return fmt.Errorf("reading %s: %w", key, e.noKey)
	}
	first := position / chunkBytes
	after := (position + int64(len(dst)) + chunkBytes - 1) / chunkBytes
	sealed := make([]byte, (after-first)*sealedChunkBytes)
	if err := e.Store.GetRange(ctx, key, first*sealedChunkBytes, sealed); err != nil {
		return err
	}
	plain, err := e.key.decrypt(key, sealed, first)
	if err == nil {
		copy(dst, plain[position-first*chunkBytes:])
	}
	return err
}

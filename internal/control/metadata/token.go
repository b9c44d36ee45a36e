package metadata

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// TokensVersion is the level of VersionFeature from which a cluster can have delegation tokens.
const TokensVersion int16 = 7

// A Token lets whoever has its HMAC log in as its owner (ADR 0072).
type Token struct {
	ID        string
	Digest    [sha256.Size]byte // of the HMAC, which is not stored
	Owner     ids.Principal
	Requester ids.Principal
	Renewers  []ids.Principal
	IssuedMs  int64
	ExpiresMs int64 // exclusive; at most MaxMs
	MaxMs     int64
}

// Expired reports whether the token is no longer valid at a time.
func (t *Token) Expired(nowMs int64) bool { return nowMs >= t.ExpiresMs }

// Expiry returns ExpiresMs for messages.
func (t *Token) Expiry() string { return time.UnixMilli(t.ExpiresMs).UTC().Format(time.RFC3339) }

// Names reports whether p is the token's owner, its requester or one of its renewers.
func (t *Token) Names(p ids.Principal) bool {
	return p == t.Owner || p == t.Requester || slices.Contains(t.Renewers, p)
}

// TokenRecord adds a token, or replaces the one with its id.
type TokenRecord struct{ Token }

// RemoveTokensRecord removes tokens.
type RemoveTokensRecord struct{ IDs []string }

// Token returns the token with an id. It may have expired.
func (img *Image) Token(id string) (*Token, bool) { return img.tokens.Get(id) }

// TokenByDigest returns the token whose HMAC has this digest. It reads all tokens.
func (img *Image) TokenByDigest(digest [sha256.Size]byte) (*Token, bool) {
	for t := range img.Tokens() {
		if t.Digest == digest {
			return t, true
		}
	}
	return nil, false
}

// TokenCount returns the number of Tokens.
func (img *Image) TokenCount() int { return img.tokens.Len() }

// Tokens returns all tokens in the order of their ids, with the expired ones that are still stored.
func (img *Image) Tokens() iter.Seq[*Token] {
	return func(yield func(*Token) bool) {
		img.tokens.Scan(func(_ string, t *Token) bool { return yield(t) })
	}
}

func (d *Delta) replayToken(t Token) {
	tokens := d.next.tokens.Copy()
	tokens.Set(t.ID, &t)
	d.next.tokens = tokens
}

func (d *Delta) replayRemoveTokens(rec *RemoveTokensRecord) error {
	tokens := d.next.tokens.Copy()
	for _, id := range rec.IDs {
		if !tokens.Delete(id) {
			return fmt.Errorf("no delegation token has id %s", id)
		}
	}
	d.next.tokens = tokens
	return nil
}

// yieldTokens is not part of Export: a restore would bring back tokens that were revoked since.
func (img *Image) yieldTokens(yield func(Record) bool) bool {
	for t := range img.Tokens() {
		if !yield(&TokenRecord{Token: *t}) {
			return false
		}
	}
	return true
}

func (*TokenRecord) kind() (recordType, recordVersion)        { return typeToken, 0 }
func (*RemoveTokensRecord) kind() (recordType, recordVersion) { return typeRemoveTokens, 0 }

func (t *TokenRecord) appendBody(dst []byte) []byte {
	dst = appendString(dst, t.ID)
	dst = append(dst, t.Digest[:]...)
	dst = appendPrincipal(dst, t.Owner)
	dst = appendPrincipal(dst, t.Requester)
	dst = binary.AppendUvarint(dst, uint64(len(t.Renewers)))
	for _, p := range t.Renewers {
		dst = appendPrincipal(dst, p)
	}
	dst = binary.AppendVarint(dst, t.IssuedMs)
	dst = binary.AppendVarint(dst, t.ExpiresMs)
	return binary.AppendVarint(dst, t.MaxMs)
}

func (t *TokenRecord) readBody(r *reader, _ recordVersion) {
	t.ID = r.string()
	copy(t.Digest[:], r.bytes(sha256.Size))
	t.Owner = r.principal()
	t.Requester = r.principal()
	for range r.count(2) {
		t.Renewers = append(t.Renewers, r.principal())
	}
	t.IssuedMs = r.varint()
	t.ExpiresMs = r.varint()
	t.MaxMs = r.varint()
}

func (t *RemoveTokensRecord) appendBody(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(t.IDs)))
	for _, id := range t.IDs {
		dst = appendString(dst, id)
	}
	return dst
}

func (t *RemoveTokensRecord) readBody(r *reader, _ recordVersion) {
	for range r.count(1) {
		t.IDs = append(t.IDs, r.string())
	}
}

func appendPrincipal(dst []byte, p ids.Principal) []byte {
	return appendString(appendString(dst, p.Type), p.Name)
}

func (r *reader) principal() ids.Principal { return ids.Principal{Type: r.string(), Name: r.string()} }

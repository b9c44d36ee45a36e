package metadata

import (
	"errors"
	"iter"
	"maps"
	"slices"
	"strconv"

	"github.com/moldau/moldau/internal/base/ordered"
	"github.com/moldau/moldau/internal/kafka/acl"
)

// ACLRecord adds or removes one rule.
type ACLRecord struct {
	Rule   acl.Rule
	Remove bool
}

// ScramRecord sets or removes a user's credential for one mechanism.
type ScramRecord struct {
	User       string
	Mechanism  int8             // Kafka's number: 1 is SCRAM-SHA-256, and 2 is SCRAM-SHA-512
	Credential *ScramCredential // nil removes it
}

// ScramCredential is what a server stores of a password (RFC 5802).
type ScramCredential struct {
	Salt, StoredKey, ServerKey []byte
	Iterations                 int32
}

// String keeps the keys out of logs and dumps.
func (c *ScramCredential) String() string {
	return "(SCRAM credential, " + strconv.Itoa(int(c.Iterations)) + " iterations)"
}

// QuotaRecord sets or removes one quota of an entity.
type QuotaRecord struct {
	Entity QuotaEntity
	Key    string   // such as "producer_byte_rate"
	Value  *float64 // nil removes it
}

// QuotaEntity is who a quota is set for (KIP-546).
type QuotaEntity struct{ User, ClientID, IP QuotaName }

// QuotaName is one component of an entity. The zero value is an absent component.
type QuotaName struct {
	Kind QuotaNameKind
	Name string // if Kind is QuotaNamed
}

// QuotaNameKind says how a component of an entity matches.
type QuotaNameKind uint8

// The kinds of components.
const (
	QuotaAbsent QuotaNameKind = iota
	QuotaDefault
	QuotaNamed
)

func (e QuotaEntity) key() string { return string(e.appendTo(nil)) }

// Quotas is the immutable table of all quotas; nil is the empty one. Every change makes a new table,
// so a cached lookup is valid for as long as the pointer is the same.
type Quotas struct {
	byEntity ordered.Map[entityQuotas]
}

type entityQuotas struct {
	entity QuotaEntity
	values map[string]float64
}

// Of returns the quotas of exactly this entity, or nil.
func (q *Quotas) Of(entity QuotaEntity) map[string]float64 {
	if q == nil {
		return nil
	}
	e, _ := q.byEntity.Get(entity.key())
	return e.values
}

// All returns every entity that has quotas, in a stable order.
func (q *Quotas) All() iter.Seq2[QuotaEntity, map[string]float64] {
	return func(yield func(QuotaEntity, map[string]float64) bool) {
		if q != nil {
			q.byEntity.Scan(func(_ string, e entityQuotas) bool { return yield(e.entity, e.values) })
		}
	}
}

// With returns q after rec.
func (q *Quotas) With(rec *QuotaRecord) *Quotas {
	values := make(map[string]float64)
	maps.Copy(values, q.Of(rec.Entity))
	if delete(values, rec.Key); rec.Value != nil {
		values[rec.Key] = *rec.Value
	}
	if q == nil {
		q = new(Quotas)
	}
	tree := q.byEntity.Copy()
	if len(values) > 0 {
		tree.Set(rec.Entity.key(), entityQuotas{rec.Entity, values})
	} else if tree.Delete(rec.Entity.key()); tree.Len() == 0 {
		return nil
	}
	return &Quotas{byEntity: tree}
}

// HasSecurity reports whether ACLs, SCRAM credentials and quotas may be written.
func (img *Image) HasSecurity() bool { return img.features[VersionFeature] >= SecurityVersion }

// ACLs returns all rules.
func (img *Image) ACLs() *acl.Set { return img.acls }

// Quotas returns all quotas.
func (img *Image) Quotas() *Quotas { return img.quotas }

// ScramCredentials returns a user's credentials by mechanism, or nil.
func (img *Image) ScramCredentials(user string) map[int8]*ScramCredential {
	credentials, _ := img.scram.Get(user)
	return credentials
}

// ScramUsers returns every user that has credentials, in order.
func (img *Image) ScramUsers() iter.Seq2[string, map[int8]*ScramCredential] { return img.scram.Scan }

// HadScramUsers reports whether any user has ever had credentials.
func (img *Image) HadScramUsers() bool { return img.hadScramUsers }

func (d *Delta) replayACL(rec *ACLRecord) error {
	switch has := d.next.acls.Has(rec.Rule); {
	case rec.Remove && !has:
		return errors.New("the rule does not exist")
	case rec.Remove:
		d.next.acls = d.next.acls.Without(rec.Rule)
	case !has:
		d.next.acls = d.next.acls.With(rec.Rule)
	}
	return nil
}

func (d *Delta) replayScram(rec *ScramRecord) {
	credentials := make(map[int8]*ScramCredential)
	maps.Copy(credentials, d.next.ScramCredentials(rec.User))
	if delete(credentials, rec.Mechanism); rec.Credential != nil {
		credentials[rec.Mechanism] = rec.Credential
	}
	users := d.next.scram.Copy()
	if len(credentials) > 0 {
		users.Set(rec.User, credentials)
	} else {
		users.Delete(rec.User)
	}
	d.next.scram, d.next.hadScramUsers = users, true
}

func (img *Image) yieldSecurity(yield func(Record) bool) bool {
	for rule := range img.acls.All() {
		if !yield(&ACLRecord{Rule: rule}) {
			return false
		}
	}
	for user, credentials := range img.ScramUsers() {
		for _, mechanism := range slices.Sorted(maps.Keys(credentials)) {
			if !yield(&ScramRecord{User: user, Mechanism: mechanism, Credential: credentials[mechanism]}) {
				return false
			}
		}
	}
	// The removal of a credential that does not exist keeps HadScramUsers in a snapshot.
	if img.hadScramUsers && img.scram.Len() == 0 && !yield(&ScramRecord{}) {
		return false
	}
	for entity, values := range img.quotas.All() {
		for _, key := range slices.Sorted(maps.Keys(values)) {
			if !yield(&QuotaRecord{Entity: entity, Key: key, Value: new(values[key])}) {
				return false
			}
		}
	}
	return true
}

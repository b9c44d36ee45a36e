package metadata

import (
	"encoding/binary"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func (*ACLRecord) kind() (recordType, recordVersion)   { return typeACL, 0 }
func (*ScramRecord) kind() (recordType, recordVersion) { return typeScram, 0 }
func (*QuotaRecord) kind() (recordType, recordVersion) { return typeQuota, 0 }

func (a *ACLRecord) appendBody(dst []byte) []byte {
	rule := &a.Rule
	dst = append(dst, byte(rule.Resource), byte(rule.Pattern), byte(rule.Operation), byte(rule.Permission))
	dst = appendString(appendString(appendString(dst, rule.Name), rule.Principal), rule.Host)
	return appendBool(dst, a.Remove)
}

func (a *ACLRecord) readBody(r *reader, _ recordVersion) {
	rule := &a.Rule
	rule.Resource, rule.Pattern = kmsg.ACLResourceType(r.byte()), kmsg.ACLResourcePatternType(r.byte())
	rule.Operation, rule.Permission = kmsg.ACLOperation(r.byte()), kmsg.ACLPermissionType(r.byte())
	rule.Name, rule.Principal, rule.Host = r.string(), r.string(), r.string()
	a.Remove = r.bool()
}

func (s *ScramRecord) appendBody(dst []byte) []byte {
	dst = append(appendString(dst, s.User), byte(s.Mechanism))
	c := s.Credential
	if dst = appendBool(dst, c != nil); c == nil {
		return dst
	}
	for _, field := range [][]byte{c.Salt, c.StoredKey, c.ServerKey} {
		dst = appendString(dst, string(field))
	}
	return binary.AppendVarint(dst, int64(c.Iterations))
}

func (s *ScramRecord) readBody(r *reader, _ recordVersion) {
	s.User, s.Mechanism = r.string(), int8(r.byte())
	if r.bool() {
		s.Credential = &ScramCredential{
			Salt: []byte(r.string()), StoredKey: []byte(r.string()), ServerKey: []byte(r.string()),
			Iterations: int32(r.bounded(0, math.MaxInt32)),
		}
	}
}

func (e QuotaEntity) appendTo(dst []byte) []byte {
	for _, n := range [...]QuotaName{e.User, e.ClientID, e.IP} {
		dst = appendString(binary.AppendVarint(dst, int64(n.Kind)), n.Name)
	}
	return dst
}

func (q *QuotaRecord) appendBody(dst []byte) []byte {
	dst = appendString(q.Entity.appendTo(dst), q.Key)
	if dst = appendBool(dst, q.Value != nil); q.Value == nil {
		return dst
	}
	return binary.AppendUvarint(dst, math.Float64bits(*q.Value))
}

func (q *QuotaRecord) readBody(r *reader, _ recordVersion) {
	for _, n := range [...]*QuotaName{&q.Entity.User, &q.Entity.ClientID, &q.Entity.IP} {
		n.Kind, n.Name = QuotaNameKind(r.bounded(0, int64(QuotaNamed))), r.string()
	}
	if q.Key = r.string(); r.bool() {
		q.Value = new(math.Float64frombits(r.uvarint()))
	}
}

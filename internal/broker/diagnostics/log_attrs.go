package diagnostics

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"reflect"
	"strings"

	"github.com/moldau/moldau/internal/base/redact"
	"github.com/moldau/moldau/internal/broker/audit"
)

// The text of an attribute is kept only if its key is in one of these lists. Left out on purpose are "user",
// where a failed login may have a password, "token" and "panic".
var (
	// nameKeys have names, ids, addresses and words of our own.
	nameKeys = wordSet(`acl acls action address api assignor client client_id collector configured controllers dir directory directory_id dirs
		draining elr expected_cluster file from full gone group host incarnation index isr job joined jwks keep last leader least link listener listeners log
		lost_partitions mechanism member method name names offline offsets old_address operation outcome owner partition peer principal
		replicas resource savedTopic segment setting source state subject time timestamp to topic topicID topic_id topic_partition
		transactional_id type url voters was`)
	// messageKeys have sentences, which may quote anything.
	messageKeys = wordSet(`cause detail difference err error first problem reason stack status what why`)
)

func wordSet(words string) map[string]bool {
	set := make(map[string]bool)
	for word := range strings.FieldsSeq(words) {
		set[word] = true
	}
	return set
}

// appendAllowed appends a copy of what may be kept of an attribute.
func appendAllowed(attrs []slog.Attr, a slog.Attr) []slog.Attr {
	a.Value = a.Value.Resolve()
	switch a.Value.Kind() {
	case slog.KindDuration:
		return append(attrs, slog.String(a.Key, a.Value.String()))
	case slog.KindBool, slog.KindInt64, slog.KindUint64, slog.KindFloat64, slog.KindTime:
		return append(attrs, a)
	}
	if event, ok := a.Value.Any().(json.RawMessage); ok {
		return appendAuditEvent(attrs, event)
	}
	_, named := a.Value.Any().(fmt.Stringer)
	switch v := reflect.ValueOf(a.Value.Any()); {
	case v.CanInt() && !named && !messageKeys[a.Key]:
		return append(attrs, slog.Int64(a.Key, v.Int()))
	case v.CanInt(), v.CanUint(), nameKeys[a.Key], messageKeys[a.Key]:
		return append(attrs, slog.String(a.Key, clip(a.Value.String())))
	}
	return append(attrs, slog.String(a.Key, redact.Mask))
}

// appendAuditEvent leaves out what a client may have put in the wrong place: the user of a failed login,
// and the values of a change that was rejected.
func appendAuditEvent(attrs []slog.Attr, text []byte) []slog.Attr {
	var e audit.Event
	if json.Unmarshal(text, &e) != nil {
		return attrs
	}
	if e.Type == audit.Authentication {
		e.Principal = redact.Mask
	}
	if e.Type == audit.Change && e.Outcome != audit.Succeeded {
		e.Detail = e.Error
	}
	return append(attrs,
		slog.String("type", string(e.Type)),
		slog.String("outcome", string(e.Outcome)),
		slog.String("principal", e.Principal),
		slog.Any("address", e.Address),
		slog.String("operation", e.Operation),
		slog.String("resource", e.Resource),
		slog.String("detail", e.Detail),
		slog.Int64("repeats", e.Repeats))
}

// redactAttr takes the result of appendAllowed. It searches no name for secrets: a password that is also
// the name of a topic would be given away by the gap.
func redactAttr(a slog.Attr, secrets redact.Secrets) slog.Attr {
	switch {
	case a.Value.Kind() != slog.KindString:
		return a
	case messageKeys[a.Key]:
		return slog.String(a.Key, redact.Message(secrets.Redact(a.Value.String())))
	}
	return slog.String(a.Key, redact.URLs(a.Value.String()))
}

// textBytesMax bounds a message and the text of an attribute.
const textBytesMax = 4 << 10

// clip returns a bounded copy. It cuts between words, because half a URL or secret is not recognized.
func clip(text string) string {
	if len(text) <= textBytesMax {
		return strings.Clone(text)
	}
	return text[:strings.LastIndexAny(text[:textBytesMax], " \n")+1] + "..."
}

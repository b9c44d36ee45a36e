package config

import (
	"slices"
	"strings"
	"testing"
)

func wantWarning(t *testing.T, b *Broker, part string) {
	t.Helper()
	if !slices.ContainsFunc(b.Warnings, func(w string) bool { return strings.Contains(w, part) }) {
		t.Errorf("warnings %q, want one with %q", b.Warnings, part)
	}
}

func TestInvalidLenientValueIsAWarning(t *testing.T) {
	b := newBroker(t, properties(t, `node.id=1
group.share.max.size=many
quota.window.num=1.5
transaction.partition.verification.enable=no
listener.name.plaintext.queued.max.request.bytes=1G
transaction.state.log.min.isr=0`))
	wantWarning(t, b, ":2: group.share.max.size=many: it must be a whole number of at most 32 bits; the default, 200, is used instead")
	wantWarning(t, b, "quota.window.num=1.5")
	wantWarning(t, b, "transaction.partition.verification.enable=no")
	wantWarning(t, b, "the setting is ignored")
	wantWarning(t, b, "transaction.state.log.min.isr: 0 is too low, so 1 is used")
	window, _ := b.QuotaWindows()
	if b.Groups.ShareMaxSize != 200 || window.Samples != 11 || !b.VerifyTxnPartitions {
		t.Errorf("got %d members, %d samples and verification %t, want the defaults", b.Groups.ShareMaxSize, window.Samples, b.VerifyTxnPartitions)
	}
	if minISR := b.TransactionsTopicLayout().Configs["min.insync.replicas"]; minISR != "1" {
		t.Errorf("min.insync.replicas is %s, want 1", minISR)
	}
}

func TestInvalidLenientValueIsRefusedDynamically(t *testing.T) {
	b := newBroker(t, base(t))
	err := NewSchema(func() *Broker { return b }).ValidateBroker(true, map[string]string{"group.share.assignment.interval.ms": "soon"}, new(int))
	wantError(t, err, "must be a whole number")
}

func TestSecuritySettingsAreNotLenient(t *testing.T) {
	for _, row := range slices.Concat(authorizerSettings, consoleSettings, firstAdminSettings, tlsSettings, saslSettings, registrySettings) {
		if isLenient(row.Name) {
			t.Errorf("an invalid %s would be ignored", row.Name)
		}
	}
}

package certs

import (
	"crypto/tls"
	"fmt"
	"slices"
	"strings"
)

// Warnings returns a sentence for each part of the settings and of the loaded stores that has no effect.
func (s *Source) Warnings() []string {
	return slices.Concat(s.settings.policyWarnings(s.policy), s.material.Load().skipped)
}

func (s Settings) policyWarnings(p policy) (warnings []string) {
	ignored := slices.DeleteFunc(slices.Clone(s.CipherSuites), func(name string) bool {
		return slices.ContainsFunc(tls.CipherSuites(), func(suite *tls.CipherSuite) bool { return suite.Name == name })
	})
	if len(ignored) > 0 {
		warnings = append(warnings, fmt.Sprintf("ssl.cipher.suites: these are unknown, unsupported or insecure, and are not used: %s", strings.Join(ignored, ", ")))
	}
	switch {
	case p.suites13 == nil || slices.Contains(p.suites13, tls.TLS_AES_128_GCM_SHA256):
	case p.maxVersion == tls.VersionTLS13:
		warnings = append(warnings, "ssl.cipher.suites: only peers that restrict their own suites can connect, and other nodes cannot; add TLS_AES_128_GCM_SHA256")
	case len(s.Protocols) == 0 || slices.Contains(s.Protocols, "TLSv1.3"):
		warnings = append(warnings, "ssl.cipher.suites: TLSv1.3 is off although suites of it are listed; add TLS_AES_128_GCM_SHA256")
	}
	return warnings
}

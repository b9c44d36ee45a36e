package metrics

import (
	"crypto/x509"
	"slices"

	"github.com/moldau/moldau/internal/security/certs"
)

// WatchCertificates adds the stores of the TLS listeners, by listener name.
func (r *Registry) WatchCertificates(sources map[string]*certs.Source) {
	r.watch("certificates", func(s *samples) {
		byExpiry := func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }
		for listener, source := range sources {
			chain, trusted := source.Certificates()
			if len(chain) > 0 {
				s.add(certificateExpiry, float64(slices.MinFunc(chain, byExpiry).NotAfter.Unix()), listener, "keystore")
			}
			// A bundle may keep authorities that have expired, so only its last one tells something.
			if len(trusted) > 0 {
				s.add(certificateExpiry, float64(slices.MaxFunc(trusted, byExpiry).NotAfter.Unix()), listener, "truststore")
			}
			s.add(certificateReloadFailing, oneIf(source.Failing()), listener)
		}
	})
}

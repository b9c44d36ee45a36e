package clientsec

import (
	"encoding/base64"
	"encoding/json"
	"strings"
	"time"
)

// TokenExpiry returns the exp claim of a JWT, without verifying it, or the zero time. It is for the
// holder of a token whose endpoint sent no expires_in, which OAuth only recommends.
func TokenExpiry(token string) time.Time {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return time.Time{}
	}
	var claims struct {
		Seconds float64 `json:"exp"`
	}
	payload, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(parts[1], "="))
	if err != nil || json.Unmarshal(payload, &claims) != nil || claims.Seconds <= 0 {
		return time.Time{}
	}
	const latest = 1 << 40 // keeps the conversion defined
	return time.Unix(int64(min(claims.Seconds, latest)), 0)
}

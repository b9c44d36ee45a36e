package settings

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

var (
	// hostName is wider than RFC 1123: resolvers accept underscores, and some clients convert
	// international names.
	hostName = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^([\pL\pM\pN_-]+\.)*[\pL\pM\pN_-]+\.?$`)
	})
	dottedQuad = regexp.MustCompile(`^\d+(\.\d+){3,}$`)
	broadcast  = netip.AddrFrom4([4]byte{255, 255, 255, 255})
)

const hostBytesMax = 254 // of a DNS name with its final dot

// CheckHost rejects a host that no TCP connection can be made to on any network. It does no DNS
// lookup: a name may resolve only for clients, or only later. The empty host means all interfaces.
func CheckHost(host string) error {
	addr, err := netip.ParseAddr(host)
	switch {
	case host == "":
	case err == nil && (addr.IsMulticast() || addr.Unmap() == broadcast):
		return errors.New("a multicast or broadcast address cannot accept TCP connections; use the address of one host")
	case err == nil:
	case strings.Contains(host, ":"):
		return errors.New("the host contains a colon but is not an IPv6 address; give one host and one port, for example localhost:9092 or [::1]:9092")
	case dottedQuad.MatchString(host) && !isIPv4(host):
		return errors.New("the host is not a valid IPv4 address; it must have four numbers from 0 to 255")
	case len(host) > hostBytesMax:
		return fmt.Errorf("the host name is longer than %d characters", hostBytesMax-1)
	case !hostName().MatchString(host):
		return errors.New("the host is not a valid host name or IP address; a name consists of letters, digits, '-' and '_', with single dots between its parts")
	}
	return nil
}

// isIPv4 allows leading zeros, as Java does and package netip does not.
func isIPv4(host string) bool {
	parts := strings.Split(host, ".")
	return len(parts) == 4 && !slices.ContainsFunc(parts, func(part string) bool {
		_, err := strconv.ParseUint(part, 10, 8)
		return err != nil
	})
}

// IsLoopback reports whether host is localhost or a loopback address. It does no DNS lookup.
func IsLoopback(host string) bool {
	addr, err := netip.ParseAddr(host)
	return err == nil && addr.Unmap().IsLoopback() || strings.EqualFold(host, "localhost")
}

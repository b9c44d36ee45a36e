package setup

import (
	"cmp"
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"errors"
	"hash"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
)

// masks are the settings column.mask.* and column.truncate.*, those that hide a value first.
type masks []maskRule

type maskRule struct {
	setting string
	matches func(column string) bool
	mask    *cdc.Mask
}

var (
	lengthSetting = regexp.MustCompile(`^column\.(mask\.with|truncate\.to)\.(\d{1,6})\.chars$`)
	hashSetting   = regexp.MustCompile(`^column\.mask\.hash\.v2\.([^.]+)\.with\.salt\.(.+)$`)
	hashes        = map[string]func() hash.Hash{
		"MD5": md5.New, "SHA-1": sha1.New, "SHA-224": sha256.New224, "SHA-256": sha256.New, "SHA-384": sha512.New384, "SHA-512": sha512.New,
	}
)

func parseMasks(cfg connect.Config) (rules masks, errs error) {
	for _, name := range slices.Sorted(maps.Keys(cfg)) {
		if !strings.HasPrefix(name, "column.mask.") && !strings.HasPrefix(name, "column.truncate.") {
			continue
		}
		mask, err := parseMask(name)
		if err = cmp.Or(err, checkPatterns(cfg[name])); err != nil {
			errs = errors.Join(errs, &connect.SettingError{Name: name, Err: err})
			continue
		}
		rules = append(rules, maskRule{setting: name, matches: AnyOf(cfg[name]), mask: mask})
	}
	return rules, errs
}

func parseMask(setting string) (*cdc.Mask, error) {
	if match := lengthSetting.FindStringSubmatch(setting); match != nil {
		length, _ := strconv.Atoi(match[2])
		return &cdc.Mask{Truncate: match[1] == "truncate.to", Length: length}, nil
	}
	if match := hashSetting.FindStringSubmatch(setting); match != nil && hashes[strings.ToUpper(match[1])] != nil {
		return &cdc.Mask{Hash: hashes[strings.ToUpper(match[1])], Salt: match[2]}, nil
	}
	return nil, errors.New("the name must be column.truncate.to.N.chars, column.mask.with.N.chars, or column.mask.hash.v2.ALGORITHM.with.salt.SALT " +
		"with MD5, SHA-1, SHA-224, SHA-256, SHA-384 or SHA-512")
}

func (rules masks) of(column string) *cdc.Mask {
	for _, rule := range rules {
		if rule.matches(column) {
			return rule.mask
		}
	}
	return nil
}

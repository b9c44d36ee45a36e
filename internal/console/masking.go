package console

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/console/api"
	"github.com/moldau/moldau/internal/console/mask"
)

// maskingCheckInterval is the least time between two logged checks of the rules. Topics and fields change.
const maskingCheckInterval = 24 * time.Hour

// loadRules returns nil if no file is configured.
func loadRules(cfg *Config) (*mask.Rules, error) {
	if cfg.MaskingFile == "" {
		return nil, nil
	}
	content, err := settings.ReadLimited(cfg.MaskingFile, mask.FileBytesMax)
	if err != nil {
		return nil, fmt.Errorf("cannot read the masking rules: %w", err)
	}
	return mask.Parse(cfg.MaskingFile, content)
}

// policy returns the rules for a visitor. They follow the groups of a token that has been refreshed.
func (c *Console) policy(v *visitor) mask.Policy {
	switch {
	case c.rules == nil:
		return nil
	case v.tokens != nil:
		return c.rules.For(c.rules.ViewerOf(v.tokens.latest(), c.cfg.Cluster.UserClaim))
	case c.auth == nil || v.login.User() != "":
		return c.rules.For(mask.Viewer{User: v.login.User()})
	}
	header, _ := v.login.Authorization(c.ctx) // a script's own token; without it, every rule applies
	return c.rules.For(c.rules.ViewerOf(strings.TrimPrefix(header, "Bearer "), c.cfg.Cluster.UserClaim))
}

// CheckMasking logs what is amiss with the masking rules. A console with a login has no identity to
// look with, and does that when an administrator visits. It must not be called during Close.
func (c *Console) CheckMasking(ctx context.Context) {
	switch {
	case c.rules == nil:
	case c.auth != nil:
		c.cfg.Logger.Info("the masking rules will be checked against the cluster when an administrator logs in", "rules", len(c.rules.All))
	case c.claimMaskingCheck():
		c.checkMasking(ctx, c.sharedVisitor())
	}
}

// claimMaskingCheck reports whether a check is due. The caller must then run checkMasking.
func (c *Console) claimMaskingCheck() bool {
	if c.rules == nil || len(c.rules.All) == 0 {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	due := time.Since(c.maskingCheckedAt) >= maskingCheckInterval
	if due {
		c.maskingCheckedAt = time.Now()
	}
	return due
}

// checkMasking leaves the check to a later visitor if this one cannot make it.
func (c *Console) checkMasking(ctx context.Context, v *visitor) {
	if c.auth == nil || v.principal.IsAdmin(ctx) {
		findings, err := c.API().CheckMasking(api.WithCaller(v.context(ctx), c.caller(v)))
		for _, finding := range findings {
			c.cfg.Logger.Warn("check the masking rules", "finding", finding)
		}
		if err == nil {
			return
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.maskingCheckedAt = time.Time{}
}

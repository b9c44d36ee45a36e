package clustercmd

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/admin"
)

var wholeUpgrade = []admin.FeatureUpgrade{{Name: "moldau.version", From: 3, To: 4}, {Name: "a.version", To: 2}}

// featureController records UpdateFeatures requests and responds with an error code.
type featureController struct {
	code     int16
	requests []*kmsg.UpdateFeaturesRequest
}

func (c *featureController) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	c.requests = append(c.requests, req.(*kmsg.UpdateFeaturesRequest))
	return &kmsg.UpdateFeaturesResponse{ErrorCode: c.code, ErrorMessage: kmsg.StringPtr("controller 7 is old")}, nil
}

func TestFinalizeFeaturesSendsOneRequest(t *testing.T) {
	for _, dryRun := range []bool{false, true} {
		var c featureController
		if err := finalizeFeatures(t.Context(), &c, wholeUpgrade, dryRun); err != nil || len(c.requests) != 1 {
			t.Fatalf("%d requests, %v", len(c.requests), err)
		}
		req := c.requests[0]
		same := slices.EqualFunc(req.FeatureUpdates, wholeUpgrade, func(u kmsg.UpdateFeaturesRequestFeatureUpdate, f admin.FeatureUpgrade) bool {
			return u.Feature == f.Name && u.MaxVersionLevel == f.To && u.UpgradeType == 1
		})
		if !same || req.ValidateOnly != dryRun {
			t.Errorf("dry run %v: sent %+v", dryRun, req)
		}
	}
}

// A timeout may come after the change, so only a rejection may claim that nothing was changed.
func TestFinalizeFeaturesErrors(t *testing.T) {
	for code, want := range map[int16]string{
		kerr.InvalidUpdateVersion.Code: "the controller rejected the upgrade, and nothing was changed: controller 7 is old",
		kerr.RequestTimedOut.Code:      "the controller did not confirm the upgrade: ",
	} {
		err := finalizeFeatures(t.Context(), &featureController{code: code}, wholeUpgrade, false)
		if err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("error code %d: %v, want %q", code, err, want)
		}
	}
}

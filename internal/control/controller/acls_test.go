package controller

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/acl"
)

// coreAt returns a Core whose metadata has a level of moldau.version and some records.
func coreAt(t *testing.T, level int16, recs ...metadata.Record) *Core {
	t.Helper()
	delta := metadata.NewDelta(nil)
	for _, r := range append([]metadata.Record{&metadata.FeatureLevelRecord{Name: metadata.VersionFeature, FeatureLevel: level}}, recs...) {
		if err := delta.Replay(r); err != nil {
			t.Fatal(err)
		}
	}
	return &Core{pending: delta.Apply(1, 1)}
}

func readers(topics ...string) *kmsg.CreateACLsRequest {
	req := kmsg.NewPtrCreateACLsRequest()
	for _, topic := range topics {
		req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: acl.Topic, ResourcePatternType: acl.Literal, ResourceName: topic,
			Principal: "User:a", Host: acl.Wildcard, Operation: acl.Read, PermissionType: acl.Allow,
		})
	}
	return req
}

func TestACLsAreCreatedAndDeletedOnce(t *testing.T) {
	_, created := coreAt(t, metadata.SecurityVersion).CreateACLs(readers("a", "a", "b", "*"))
	c := coreAt(t, metadata.SecurityVersion, created...)
	if _, again := c.CreateACLs(readers("a")); len(created) != 3 || len(again) > 0 {
		t.Fatalf("%d records, and %d for a rule that exists", len(created), len(again))
	}
	exact := kmsg.DeleteACLsRequestFilter{ResourceType: acl.Topic, ResourcePatternType: acl.Literal, ResourceName: new("a"), Operation: 1, PermissionType: 1}
	applying := exact
	applying.ResourcePatternType = kmsg.ACLResourcePatternTypeMatch
	resp, removed := c.DeleteACLs(&kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{exact, applying}})
	if len(resp.Results[0].MatchingACLs) != 1 || len(resp.Results[1].MatchingACLs) != 2 {
		t.Errorf("%+v", resp.Results)
	}
	if left := coreAt(t, metadata.SecurityVersion, append(created, removed...)...).pending.ACLs(); left.Len() != 1 {
		t.Errorf("%d rules are left", left.Len())
	}
}

func TestACLsThatAreRejected(t *testing.T) {
	var many []string
	for i := range recordsMax + 1 {
		many = append(many, fmt.Sprint(i))
	}
	for name, tc := range map[string]struct {
		level int16
		req   *kmsg.CreateACLsRequest
		want  *kerr.Error
	}{
		"before the upgrade": {metadata.SecurityVersion - 1, readers("a"), kerr.UnsupportedVersion},
		"not UTF-8":          {metadata.SecurityVersion, readers("\xff"), kerr.InvalidRequest},
		"too long":           {metadata.SecurityVersion, readers(strings.Repeat("x", ruleBytesMax)), kerr.InvalidRequest},
		"too many at once":   {metadata.SecurityVersion, readers(many...), kerr.PolicyViolation},
	} {
		if resp, recs := coreAt(t, tc.level).CreateACLs(tc.req); len(recs) > 0 || resp.Results[0].ErrorCode != tc.want.Code {
			t.Errorf("%s: %d records and %+v", name, len(recs), resp.Results[0])
		}
	}
}

package apply

import (
	"context"

	"github.com/moldau/moldau/internal/apply/manifest"
)

// Export returns a document with what c.Scope selects, or with everything if that is empty.
func Export(ctx context.Context, c *Cluster, sections []Section) (manifest.Object, Report, error) {
	cluster := *c
	if len(cluster.Scope) == 0 {
		cluster.Scope = Everything(sections...)
	}
	var report Report
	live, err := cluster.read(ctx, &Files{sections: sections}, &report)
	if err != nil {
		return nil, report, err
	}
	document := manifest.Object{{Key: versionKey, Value: formatVersion}}
	for _, section := range live {
		r := newReporter(section.name, cluster.Scope, &report)
		document = append(document, manifest.Member{Key: section.name, Value: section.export(&r)})
		r.warnOfIdlePatterns(nil)
	}
	return document, report, nil
}

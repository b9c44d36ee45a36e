package services

import (
	"testing"
)

func TestAnyValuesWithUnits(t *testing.T) {
	onAnyCluster(t, func(t *testing.T, s *session) {
		const patch = "PATCH /topics/units/configs"
		value := func(name string) string { return "configs/name=" + name + "/value" }
		s.want(201, "POST /topics", `{"name": "units", "configs": {"retention.ms": "7d", "segment.bytes": 2000000}}`)
		s.get("/topics/units/configs").has(value("retention.ms"), `"604800000"`, value("segment.bytes"), `"2000000"`)
		s.want(200, patch, `{"configs": {"retention.ms": 9223372036854775806, "retention.bytes": "1GiB", "preallocate": true, "min.cleanable.dirty.ratio": 0.25, "segment.bytes": null}}`).
			has(value("retention.ms"), `"9223372036854775806"`, value("retention.bytes"), `"1073741824"`, value("preallocate"), `"true"`,
				value("min.cleanable.dirty.ratio"), `"0.25"`, "configs/name=segment.bytes/own", "false")
		s.want(422, patch, `{"configs": {"retention.bytes": "1G"}}`).says("GB or GiB")
		s.want(422, patch, `{"configs": {"cleanup.policy": ["compact"]}}`)

		quota := func(limit string) string {
			return `{"entity": {"client-id": "units"}, "limits": {"producer_byte_rate": ` + limit + `}}`
		}
		s.want(200, "PUT /quotas", quota(`"2MB/s"`)).has("limits/producer_byte_rate", "2000000")
		s.want(422, "PUT /quotas", quota(`"2M"`)).says("MB or MiB")
		s.want(422, "PUT /quotas", quota(`"null"`)).says("must be a number")
		s.want(200, "PUT /quotas", quota("null")).has("limits", "{}")
	})
}

package applycmd

import (
	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/apply/connectkinds"
	"github.com/moldau/moldau/internal/apply/kafkakinds"
	"github.com/moldau/moldau/internal/apply/linkkind"
	"github.com/moldau/moldau/internal/apply/schemakind"
)

// sections are those of a file, in the order of an export.
var sections = []apply.Section{
	kafkakinds.Topics,
	kafkakinds.Configs,
	kafkakinds.ACLs,
	kafkakinds.Quotas,
	kafkakinds.Users,
	kafkakinds.Queues,
	schemakind.Schemas,
	linkkind.Links,
	connectkinds.Tables,
	connectkinds.Connectors,
}

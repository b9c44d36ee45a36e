package applycmd

import (
	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/apply/kafkakinds"
)

// sections are those of a file, in the order of an export.
var sections = []apply.Section{
	kafkakinds.Topics,
	kafkakinds.Configs,
	kafkakinds.ACLs,
	kafkakinds.Quotas,
	kafkakinds.Users,
}

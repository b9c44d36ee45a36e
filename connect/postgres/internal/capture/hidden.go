package capture

import (
	"fmt"

	"github.com/moldau/moldau/connect/postgres/internal/catalog"
	"github.com/moldau/moldau/connect/postgres/internal/incremental"
)

// checkHidden fails if a column that the config excludes or masks has a new name, or its table has,
// under which its values would reach the topic.
func (k *tracker) checkHidden(shapes map[incremental.Name]catalog.Shaped) error {
	for name, now := range shapes {
		for _, was := range k.lastShape(name, now.Shape.OID).Hidden {
			column, sent := now.Shape.Column(was.Number)
			if current := name.String() + "." + column.Name; sent && k.Hides(was.Name) && !k.Hides(current) {
				return fmt.Errorf("column %s, which the config excludes or masks, is now %s, so its values would be disclosed; "+
					"put the new name in that setting. Once the task has run with it, it can be taken out again", was.Name, current)
			}
		}
	}
	return nil
}

// lastShape returns what is stored of a table, under its name or an earlier one. It is zero for a new table.
func (k *tracker) lastShape(name incremental.Name, oid uint32) incremental.Shape {
	if own := k.ledger.Get(name); own.Shape.OID == oid && !own.Gone {
		return own.Shape
	}
	var last incremental.Shape
	for t := range k.ledger.All() {
		if t.Shape.OID == oid && (last.OID == 0 || !t.Gone) {
			last = t.Shape
		}
	}
	return last
}

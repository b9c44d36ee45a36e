package metadata

import (
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// MaintenanceVersion is the level of VersionFeature from which a node can be in maintenance mode.
const MaintenanceVersion int16 = 7

// MaintenanceRecord replaces the nodes in maintenance mode, which lead only what no other node can.
// It is apart from the registrations, which a restart replaces and a controller-only node lacks.
type MaintenanceRecord struct {
	// A node may be in both lists: a roll ends only what it has begun.
	ByOperator, ByRoll []ids.NodeID
}

// Maintenance returns the nodes in maintenance mode.
func (img *Image) Maintenance() MaintenanceRecord {
	if img.maintenance == nil {
		return MaintenanceRecord{}
	}
	return *img.maintenance
}

// HasMaintenanceMode reports whether nodes can be put in maintenance mode.
func (img *Image) HasMaintenanceMode() bool {
	return img.features[VersionFeature] >= MaintenanceVersion
}

// InMaintenance reports whether a node is in maintenance mode.
func (img *Image) InMaintenance(node ids.NodeID) bool {
	m := img.Maintenance()
	return slices.Contains(m.ByOperator, node) || slices.Contains(m.ByRoll, node)
}

// MaintenanceCount returns how many nodes are in maintenance mode.
func (img *Image) MaintenanceCount() int {
	m := img.Maintenance()
	return len(m.ByOperator) + len(Except(m.ByRoll, m.ByOperator))
}

func (d *Delta) replayMaintenance(rec *MaintenanceRecord) {
	d.next.maintenance = nil
	if len(rec.ByOperator)+len(rec.ByRoll) > 0 {
		d.next.maintenance = &MaintenanceRecord{ByOperator: orNil(rec.ByOperator), ByRoll: orNil(rec.ByRoll)}
	}
}

func (*MaintenanceRecord) kind() (recordType, recordVersion) { return typeMaintenance, 0 }

func (m *MaintenanceRecord) appendBody(dst []byte) []byte {
	return appendNodes(appendNodes(dst, m.ByOperator), m.ByRoll)
}

func (m *MaintenanceRecord) readBody(r *reader, _ recordVersion) {
	m.ByOperator = r.nodes()
	m.ByRoll = r.nodes()
}

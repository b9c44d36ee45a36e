package arch

// packages lists every package of the module with what its non-test files may import. A package
// that is missing here fails the test. Nested modules are not covered.
var packages = map[string]rule{
	// Public packages. One that is a client of the broker is added as public(floor).
	"embedded": layer(9),

	"streams/streamstest":       public(6),
	"streams":                   public(5),
	"streams/internal/query":    public(3),
	"streams/internal/join":     public(3),
	"streams/internal/topology": public(2),
	"streams/internal/operator": public(2),
	"streams/internal/task":     public(1),
	"streams/internal/state":    public(0),
	"streams/internal/topics":   public(3),
	"streams/internal/disk":     public(1),
	"streams/internal/assign":   public(0),

	"cmd/moldau":                   layer(10),
	"internal/cli":                 layer(9),
	"internal/broker":              layer(8),
	"internal/inproc":              layer(7),
	"internal/server":              layer(6),
	"internal/handler":             layer(6, "internal/server"),
	"internal/config":              layer(5),
	"internal/coordinator/runtime": layer(4),
	"internal/coordinator/group":   layer(4, "internal/coordinator/runtime"),
	"internal/coordinator/txn":     layer(4, "internal/coordinator/runtime"),
	"internal/coordinator/markers": layer(4, "internal/coordinator/runtime", "internal/coordinator/txn"),
	"internal/replica":             layer(3, "internal/partition"),
	"internal/partition":           layer(3),
	"internal/controller":          layer(2, "internal/metadata", "internal/quorum"),
	"internal/quorum":              layer(2),
	"internal/metadata":            layer(2),
	"internal/log":                 layer(1),
	"internal/record":              layer(0, "internal/ids", "internal/checksum", "internal/invariant"),
	"internal/wire":                layer(0, "internal/ids"),
	"internal/peer":                layer(0, "internal/ids", "internal/checksum", "internal/wire"),
	"internal/deferred":            layer(0, "internal/ids"),
	"internal/vfs":                 layer(0),
	"internal/checksum":            layer(0),
	"internal/invariant":           layer(0),
	"internal/synctest":            layer(0),
	"internal/ids":                 layer(0),
	"internal/arch":                layer(0),

	"examples/transactions/go": public(21),

	// Simulators and test programs are above the product, so nothing in it can import them.
	"sim":             layer(21),
	"sim/cluster":     layer(21),
	"sim/replication": layer(21),
	"sim/whole":       layer(21),
	"sim/machine":     layer(20),
	"sim/schedule":    layer(20),

	"test/badinput":          public(21),
	"test/cluster":           public(21),
	"test/conformance/judge": public(21),
	"test/crash":             public(21),
	"test/docs":              public(21),
	"test/fault":             layer(21),
	"test/oracle":            public(21),
	"test/streams/oracle":    public(21),
	"test/upgrade":           public(21),
	"test/transactions":      public(21),
	"test/load":              public(20, "test/history"),
	"test/pipeline":          public(20, "test/history"),
	"test/nodes":             public(20),
	// The checker shares no code with the broker or with the clients that it checks.
	"test/history": public(20).only(),
}

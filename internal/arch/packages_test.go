package arch

// groups divides the module, and says what the non-test files of each group may import besides
// their own group. A group may name only groups that are listed below it. A package belongs to
// the group with the longest pattern that matches it. Nested modules are not covered.
var groups = []group{
	// Simulators and tests are above the product, so nothing in it can import them.
	{
		name:      "tests",
		packages:  []string{"test/...", "sim/...", "internal/arch"},
		mayImport: []string{"checker", "embedded", "connectors", "connect SDK", "broker", "streams", "control", "client", "storage", "kafka", "base"},
	},
	// The checker shares no code with the broker or with the clients that it checks.
	{
		name:         "checker",
		packages:     []string{"test/harness/history"},
		standardOnly: true,
	},
	{
		name:      "examples",
		packages:  []string{"examples/..."},
		mayImport: []string{"embedded", "connectors", "plain connectors", "connect SDK", "streams", "serde"},
	},

	// What runs a node.
	{
		name:      "command",
		packages:  []string{"cmd/..."},
		mayImport: []string{"cli"},
	},
	{
		name:     "cli",
		packages: []string{"internal/cli/..."},
		mayImport: []string{
			"broker", "connectors", "plain connectors", "connect", "connect SDK", "registry", "console", "apply", "streams",
			"control", "client", "storage", "serde", "security", "schema", "kafka", "base",
		},
	},
	{
		name:      "embedded",
		packages:  []string{"embedded/..."},
		mayImport: []string{"broker", "registry", "control", "client", "storage", "security", "base"},
	},

	// The broker can serve the console. All other products are clients of any Kafka cluster, so
	// they never import broker, control or storage.
	{
		name:      "broker",
		packages:  []string{"internal/broker/..."},
		mayImport: []string{"console", "control", "client", "storage", "serde", "security", "schema", "kafka", "base"},
	},
	{
		name:      "apply",
		packages:  []string{"internal/apply/..."},
		mayImport: []string{"connect", "registry", "client", "serde", "security", "schema", "kafka", "base"},
	},
	{
		name:      "connectors",
		packages:  []string{"connect/..."},
		mayImport: []string{"connect", "connect SDK", "client", "security", "base"},
	},
	// These connectors show that the SDK is enough to write one.
	{
		name:      "plain connectors",
		packages:  []string{"connect/datagen", "connect/file"},
		mayImport: []string{"connect SDK"},
	},
	{
		name:      "connect",
		packages:  []string{"internal/connect/..."},
		mayImport: []string{"connect SDK", "client", "serde", "security", "schema", "kafka", "base"},
	},
	{
		name:     "connect SDK",
		packages: []string{"connect"},
	},
	{
		name:      "registry",
		packages:  []string{"internal/registry/..."},
		mayImport: []string{"client", "security", "schema", "base"},
	},
	{
		name:      "console",
		packages:  []string{"internal/console/..."},
		mayImport: []string{"client", "serde", "security", "schema", "kafka", "base"},
	},
	// Streams is linked into users' programs, so it takes nothing else of this module with it.
	{
		name:     "streams",
		packages: []string{"streams/..."},
	},

	// What the products share.
	{
		name:      "control",
		packages:  []string{"internal/control/..."},
		mayImport: []string{"storage", "security", "kafka", "base"},
	},
	{
		name:      "client",
		packages:  []string{"internal/client/..."},
		mayImport: []string{"serde", "security", "schema", "kafka", "base"},
	},
	{
		name:      "storage",
		packages:  []string{"internal/storage/..."},
		mayImport: []string{"kafka", "base"},
	},
	{
		name:      "serde",
		packages:  []string{"serde/..."},
		mayImport: []string{"schema", "base"},
	},
	{
		name:      "security",
		packages:  []string{"internal/security/..."},
		mayImport: []string{"base"},
	},
	{
		name:      "schema",
		packages:  []string{"internal/schema/..."},
		mayImport: []string{"base"},
	},
	{
		name:      "kafka",
		packages:  []string{"internal/kafka/..."},
		mayImport: []string{"base"},
	},
	{
		name:     "base",
		packages: []string{"internal/base/..."},
	},
}

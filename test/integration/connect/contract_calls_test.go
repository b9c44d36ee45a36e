package connect_test

// A call is one request. $DIR in its body is a directory with the file "in", which has three lines.
type call struct {
	name        string
	request     string // METHOD PATH
	body        string
	contentType string // of a body; application/json by default
	// until is a regular expression for the body of the response. A call that has one is repeated
	// until it matches, because workers act on a change after they have responded.
	until string
	exact bool // compare all values, not only the shape
}

const (
	fileSource = `"connector.class": "FileStreamSource", "file": "$DIR/in", "topic": "lines"`
	fileSink   = `"connector.class": "org.apache.kafka.connect.file.FileStreamSinkConnector", "file": "$DIR/out", "topics": "lines"`
	// The lines are not JSON, so this sink's task fails.
	broken = `"connector.class": "FileStreamSinkConnector", "file": "$DIR/never", "topics": "lines",
		"value.converter": "org.apache.kafka.connect.json.JsonConverter", "errors.restart.enable": "false"`
	validate = "PUT /connector-plugins/FileStreamSourceConnector/config/validate"

	bothRunning = `(?s)RUNNING.*RUNNING`
	stopped     = `(?s)STOPPED.*"tasks": ?\[\]`
)

var serverCalls = []call{
	{name: "root", request: "GET /"},
	{name: "health", request: "GET /health"},
	{name: "unknown route", request: "GET /nothing"},
	{name: "unknown method", request: "DELETE /connectors"},
	{name: "list none", request: "GET /connectors", exact: true},
	{name: "expand none", request: "GET /connectors?expand=status", exact: true},
}

var createCalls = []call{
	{name: "create", request: "POST /connectors", body: `{"name": "src", "config": {` + fileSource + `}}`},
	{name: "create twice", request: "POST /connectors", body: `{"name": "src", "config": {` + fileSource + `}}`},
	{name: "source runs", request: "GET /connectors/src/status", until: bothRunning},
	{name: "create by put", request: "PUT /connectors/snk/config", body: `{` + fileSink + `, "tasks.max": 1, "errors.log.enable": true}`},
	{name: "sink runs", request: "GET /connectors/snk/status", until: bothRunning},
	{name: "create stopped", request: "POST /connectors", body: `{"name": " a b?c ", "initial_state": "stopped", "config": {` + fileSource + `}}`},
	{name: "odd name", request: "GET /connectors/a%20b%3Fc/status", until: stopped},
	{name: "delete odd name", request: "DELETE /connectors/a%20b%3Fc"},
	{name: "create paused", request: "POST /connectors/", body: `{"name": "idle", "initial_state": "PAUSED", "config": {` + fileSink + `}}`},
	{name: "created paused", request: "GET /connectors/idle/status", until: `PAUSED`},
	{name: "delete paused", request: "DELETE /connectors/idle"},

	{name: "create without name", request: "POST /connectors", body: `{"config": {` + fileSource + `}}`},
	{name: "create with name only in config", request: "POST /connectors", body: `{"config": {"name": "x", ` + fileSource + `}}`},
	{name: "create with two names", request: "POST /connectors", body: `{"name": "x", "config": {"name": "y", ` + fileSource + `}}`},
	{name: "create with control character", request: "POST /connectors", body: `{"name": "x\u0001y", "config": {` + fileSource + `}}`},
	{name: "create without config", request: "POST /connectors", body: `{"name": "x"}`},
	{name: "create without class", request: "POST /connectors", body: `{"name": "x", "config": {"topic": "t"}}`},
	{name: "create with unknown class", request: "POST /connectors", body: `{"name": "x", "config": {"connector.class": "Nothing"}}`},
	{name: "create with missing setting", request: "POST /connectors", body: `{"name": "x", "config": {"connector.class": "FileStreamSource"}}`},
	{name: "create with invalid setting", request: "POST /connectors", body: `{"name": "x", "config": {` + fileSource + `, "tasks.max": "many"}}`},
	{name: "create with unknown transform", request: "POST /connectors", body: `{"name": "x", "config": {` + fileSource + `, "transforms": "a", "transforms.a.type": "Nothing"}}`},
	{name: "create with unknown converter", request: "POST /connectors", body: `{"name": "x", "config": {` + fileSource + `, "value.converter": "Nothing"}}`},
	{name: "create sink with topics and regex", request: "POST /connectors", body: `{"name": "x", "config": {` + fileSink + `, "topics.regex": ".*"}}`},
	{name: "create with unknown state", request: "POST /connectors", body: `{"name": "x", "initial_state": "ASLEEP", "config": {` + fileSource + `}}`},
	{name: "create with unknown field", request: "POST /connectors", body: `{"name": "x", "intial_state": "STOPPED", "config": {` + fileSource + `}}`},
	{name: "create with list value", request: "POST /connectors", body: `{"name": "x", "config": {` + fileSource + `, "transforms": ["a"]}}`},
	{name: "create with broken JSON", request: "POST /connectors", body: `{"name": "x",`},
	{name: "create with array", request: "POST /connectors", body: `[]`},
	{name: "create without body", request: "POST /connectors"},
	{name: "create as form", request: "POST /connectors", body: `{"name": "x", "config": {` + fileSource + `}}`, contentType: "application/x-www-form-urlencoded"},
	{name: "nothing was stored", request: "GET /connectors/x"},
}

var readCalls = []call{
	{name: "list", request: "GET /connectors"},
	{name: "list with slash", request: "GET /connectors/"},
	{name: "expand info", request: "GET /connectors?expand=info"},
	{name: "expand both", request: "GET /connectors?expand=info&expand=status", until: `(?s)(RUNNING.*){4}`},
	{name: "expand unknown", request: "GET /connectors?expand=nothing", exact: true},
	{name: "info", request: "GET /connectors/src", exact: true},
	{name: "config", request: "GET /connectors/snk/config", exact: true},
	{name: "tasks", request: "GET /connectors/src/tasks"},
	{name: "task status", request: "GET /connectors/src/tasks/0/status", until: `RUNNING`},
	{name: "status of unknown task", request: "GET /connectors/src/tasks/7/status"},
	{name: "status of task that is no number", request: "GET /connectors/src/tasks/first/status"},
	{name: "tasks-config", request: "GET /connectors/src/tasks-config"},
	{name: "source topics", request: "GET /connectors/src/topics", until: `lines`, exact: true},
	{name: "sink topics", request: "GET /connectors/snk/topics", until: `lines`, exact: true},
	{name: "source offsets", request: "GET /connectors/src/offsets", until: `"position": ?14`},
	{name: "sink offsets", request: "GET /connectors/snk/offsets", until: `"kafka_offset": ?3`, exact: true},
}

var changeCalls = []call{
	{name: "replace", request: "PUT /connectors/src/config", body: `{"name": "src", "batch.size": "10", ` + fileSource + `}`, exact: true},
	{name: "replace with other name", request: "PUT /connectors/src/config", body: `{"name": "other", ` + fileSource + `}`},
	{name: "replace with invalid config", request: "PUT /connectors/src/config", body: `{"batch.size": "few", ` + fileSource + `}`},
	{name: "replace with wrapped config", request: "PUT /connectors/src/config", body: `{"name": "src", "config": {` + fileSource + `}}`},
	{name: "patch", request: "PATCH /connectors/src/config", body: `{"batch.size": null, "errors.tolerance": "all"}`, exact: true},
	{name: "patch with invalid value", request: "PATCH /connectors/src/config", body: `{"tasks.max": "0"}`},
	{name: "patch away a required setting", request: "PATCH /connectors/src/config", body: `{"topic": null}`},
	{name: "patched config", request: "GET /connectors/src/config", exact: true},

	{name: "pause", request: "PUT /connectors/src/pause"},
	{name: "paused", request: "GET /connectors/src/status", until: `(?s)PAUSED.*PAUSED`},
	{name: "resume", request: "PUT /connectors/src/resume"},
	{name: "resumed", request: "GET /connectors/src/status", until: bothRunning},
	{name: "pause by post", request: "POST /connectors/src/pause"},
	{name: "restart", request: "POST /connectors/snk/restart"},
	{name: "restart task", request: "POST /connectors/snk/tasks/0/restart"},
	{name: "restart unknown task", request: "POST /connectors/snk/tasks/7/restart"},
	{name: "restarted", request: "GET /connectors/snk/status", until: bothRunning},
	{name: "restart with tasks", request: "POST /connectors/snk/restart?includeTasks=true"},

	{name: "create failing", request: "POST /connectors", body: `{"name": "bad", "config": {` + broken + `}}`},
	{name: "failed", request: "GET /connectors/bad/status", until: `(?s)RUNNING.*FAILED`},
	{name: "failed task", request: "GET /connectors/bad/tasks/0/status"},
	{name: "restart failed connector", request: "POST /connectors/bad/restart?onlyFailed=true"},
	{name: "restart failed tasks", request: "POST /connectors/bad/restart?includeTasks=true&onlyFailed=true"},
	{name: "delete", request: "DELETE /connectors/bad"},

	{name: "put task configs", request: "POST /connectors/src/tasks", body: `[]`},
	{name: "fence", request: "PUT /connectors/src/fence", body: `{}`},
}

const (
	sourcePartition = `"partition": {"filename": "$DIR/in"}`
	sinkPartition   = `"partition": {"kafka_topic": "lines", "kafka_partition": 0}`
)

var offsetCalls = []call{
	{name: "alter while running", request: "PATCH /connectors/src/offsets", body: `{"offsets": [{` + sourcePartition + `, "offset": {"position": 4}}]}`},
	{name: "reset while running", request: "DELETE /connectors/snk/offsets"},
	{name: "stop source", request: "PUT /connectors/src/stop"},
	{name: "source stopped", request: "GET /connectors/src/status", until: stopped},
	{name: "stop sink", request: "PUT /connectors/snk/stop"},
	{name: "sink stopped", request: "GET /connectors/snk/status", until: stopped},
	{name: "tasks when stopped", request: "GET /connectors/src/tasks", exact: true},

	{name: "alter source", request: "PATCH /connectors/src/offsets", body: `{"offsets": [{` + sourcePartition + `, "offset": {"position": 4}}]}`},
	{name: "altered source", request: "GET /connectors/src/offsets", exact: true},
	{name: "alter source to invalid", request: "PATCH /connectors/src/offsets", body: `{"offsets": [{` + sourcePartition + `, "offset": {"position": -1}}]}`},
	{name: "alter source to nested", request: "PATCH /connectors/src/offsets", body: `{"offsets": [{` + sourcePartition + `, "offset": {"position": 4, "at": {}}}]}`},
	{name: "alter none", request: "PATCH /connectors/src/offsets", body: `{"offsets": []}`},
	{name: "alter without offset", request: "PATCH /connectors/src/offsets", body: `{"offsets": [{"partition": {"filename": "other"}}]}`},
	{name: "reset source", request: "DELETE /connectors/src/offsets"},
	{name: "source is reset", request: "GET /connectors/src/offsets", exact: true},

	{name: "alter sink", request: "PATCH /connectors/snk/offsets", body: `{"offsets": [{` + sinkPartition + `, "offset": {"kafka_offset": 1}}]}`},
	{name: "altered sink", request: "GET /connectors/snk/offsets", exact: true},
	{name: "alter sink with strings", request: "PATCH /connectors/snk/offsets",
		body: `{"offsets": [{"partition": {"kafka_topic": "lines", "kafka_partition": "0"}, "offset": {"kafka_offset": "2"}}]}`},
	{name: "alter sink without topic", request: "PATCH /connectors/snk/offsets", body: `{"offsets": [{"partition": {"kafka_partition": 0}, "offset": {"kafka_offset": 1}}]}`},
	{name: "alter sink to text", request: "PATCH /connectors/snk/offsets", body: `{"offsets": [{` + sinkPartition + `, "offset": {"kafka_offset": "end"}}]}`},
	{name: "alter sink to null", request: "PATCH /connectors/snk/offsets", body: `{"offsets": [{` + sinkPartition + `, "offset": null}]}`},
	{name: "sink offset is deleted", request: "GET /connectors/snk/offsets", exact: true},
	{name: "reset sink", request: "DELETE /connectors/snk/offsets"},

	{name: "reset topics", request: "PUT /connectors/src/topics/reset"},
	{name: "topics are reset", request: "GET /connectors/src/topics", until: `\[\]`, exact: true},
	{name: "delete source", request: "DELETE /connectors/src"},
	{name: "delete sink", request: "DELETE /connectors/snk"},
}

var missingCalls = []call{
	{name: "missing info", request: "GET /connectors/nothing"},
	{name: "missing name with slash", request: "GET /connectors/a%2Fb"},
	{name: "missing config", request: "GET /connectors/nothing/config"},
	{name: "missing patch", request: "PATCH /connectors/nothing/config", body: `{"tasks.max": "2"}`},
	{name: "missing delete", request: "DELETE /connectors/nothing"},
	{name: "missing status", request: "GET /connectors/nothing/status"},
	{name: "missing tasks", request: "GET /connectors/nothing/tasks"},
	{name: "missing task status", request: "GET /connectors/nothing/tasks/0/status"},
	{name: "missing restart", request: "POST /connectors/nothing/restart"},
	{name: "missing restart with tasks", request: "POST /connectors/nothing/restart?includeTasks=true"},
	{name: "missing task restart", request: "POST /connectors/nothing/tasks/0/restart"},
	{name: "missing pause", request: "PUT /connectors/nothing/pause"},
	{name: "missing resume", request: "PUT /connectors/nothing/resume"},
	{name: "missing stop", request: "PUT /connectors/nothing/stop"},
	{name: "missing offsets", request: "GET /connectors/nothing/offsets"},
	{name: "missing alter", request: "PATCH /connectors/nothing/offsets", body: `{"offsets": [{` + sinkPartition + `, "offset": null}]}`},
	{name: "missing reset", request: "DELETE /connectors/nothing/offsets"},
	{name: "missing topics", request: "GET /connectors/nothing/topics", exact: true},
	{name: "missing topics reset", request: "PUT /connectors/nothing/topics/reset"},
}

var pluginCalls = []call{
	{name: "plugins", request: "GET /connector-plugins"},
	{name: "all plugins", request: "GET /connector-plugins?connectorsOnly=false"},
	{name: "connector settings", request: "GET /connector-plugins/FileStreamSource/config"},
	{name: "transform settings", request: "GET /connector-plugins/org.apache.kafka.connect.transforms.RegexRouter/config"},
	{name: "converter settings", request: "GET /connector-plugins/org.apache.kafka.connect.storage.StringConverter/config"},
	{name: "settings of unknown plugin", request: "GET /connector-plugins/Nothing/config"},
	{name: "validate", request: validate, body: `{"name": "x", ` + fileSource + `}`},
	{name: "validate missing setting", request: validate, body: `{"name": "x", "connector.class": "FileStreamSource"}`},
	{name: "validate invalid setting", request: validate, body: `{"name": "x", "errors.tolerance": "some", ` + fileSource + `}`},
	{name: "validate without name", request: validate, body: `{` + fileSource + `}`},
	{name: "validate without class", request: validate, body: `{"name": "x", "topic": "t"}`},
	{name: "validate other class", request: validate, body: `{"name": "x", ` + fileSink + `}`},
	{name: "validate unknown class", request: "PUT /connector-plugins/Nothing/config/validate", body: `{"name": "x", "connector.class": "Nothing"}`},
}

var loggerCalls = []call{
	{name: "loggers", request: "GET /admin/loggers"},
	{name: "root logger", request: "GET /admin/loggers/root"},
	{name: "unknown logger", request: "GET /admin/loggers/nothing"},
	{name: "set level", request: "PUT /admin/loggers/example", body: `{"level": "DEBUG"}`, exact: true},
	{name: "level is set", request: "GET /admin/loggers/example"},
	{name: "set level on cluster", request: "PUT /admin/loggers/example?scope=cluster", body: `{"level": "WARN"}`},
	{name: "level is set on cluster", request: "GET /admin/loggers/example", until: `WARN`},
	{name: "set level in unknown scope", request: "PUT /admin/loggers/example?scope=world", body: `{"level": "ERROR"}`},
	{name: "set unknown level", request: "PUT /admin/loggers/example", body: `{"level": "LOUD"}`},
	{name: "set no level", request: "PUT /admin/loggers/example", body: `{}`},
}

// untrackedCalls are for a worker with topic.tracking.enable=false.
var untrackedCalls = []call{
	{name: "topics without tracking", request: "GET /connectors/src/topics"},
	{name: "reset topics without tracking", request: "PUT /connectors/src/topics/reset"},
}

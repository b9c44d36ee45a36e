package plugins

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/moldau/moldau/connect"
)

const (
	nameBytesMax = 1000
	tasksMax     = 10_000
)

// CommonSettings are those that the worker reads from every connector's config.
var CommonSettings = connect.Settings{
	{Name: "name", Required: true, Check: checkName, Doc: "The connector's name, unique in the cluster of workers."},
	{Name: "connector.class", Required: true, Doc: "The connector's class, in full or in short."},
	{Name: "tasks.max", Type: connect.SettingInt, Default: "1", Check: checkTasks, Doc: "The most tasks that the connector runs as, up to 10,000."},
	{Name: "key.converter", Doc: "The converter of keys, with its settings under `key.converter.`. By default the worker's."},
	{Name: "value.converter", Doc: "The converter of values, with its settings under `value.converter.`. By default the worker's."},
	{Name: "header.converter", Doc: "The converter of headers, with its settings under `header.converter.`. By default the worker's."},
	{Name: "transforms", Type: connect.SettingList, Doc: "Names for the transforms, in the order in which they apply. Each has `transforms.NAME.type` and its settings."},
	{Name: "predicates", Type: connect.SettingList, Doc: "Names for the predicates that transforms use. Each has `predicates.NAME.type` and its settings."},
}

// MissedRecordsSetting says whether a task goes on when records are missing.
const MissedRecordsSetting = "errors.missed.records"

// ErrorSettings say what happens to a record that fails, and to a task that does.
var ErrorSettings = connect.Settings{
	{Name: "errors.tolerance", OneOf: []string{"none", "all"}, Default: "none",
		Doc: "Whether a record that cannot be converted, transformed or written fails the task, or is logged, counted and left out."},
	{Name: "errors.retry.timeout", Type: connect.SettingLong, Default: "0", Check: connect.AtLeast(-1),
		Doc: "For how many milliseconds a transform or converter is retried after a temporary error; -1 for no limit."},
	{Name: "errors.retry.delay.max.ms", Type: connect.SettingLong, Default: "60000", Check: connect.AtLeast(1), Doc: "The longest pause between retries."},
	{Name: "errors.log.enable", Type: connect.SettingBoolean, Default: "false", Doc: "Log every record that fails, instead of one every ten seconds."},
	{Name: "errors.log.include.messages", Type: connect.SettingBoolean, Default: "false", Doc: "Also log the start of the record's key and value."},
	{Name: "errors.deadletterqueue.topic.name", Check: CheckTopic, Doc: "The topic for records that fail. It is created if it is missing."},
	{Name: "errors.deadletterqueue.topic.replication.factor", Type: connect.SettingInt, Check: checkCount,
		Doc: "Its replication factor. By default 3, or the number of brokers if that is less."},
	{Name: "errors.deadletterqueue.context.headers.enable", Type: connect.SettingBoolean, Default: "false",
		Doc: "Add headers, named `__connect.errors.*`, that say where and why the record failed."},
	{Name: MissedRecordsSetting, OneOf: []string{"fail", "warn"}, Default: "fail",
		Doc: "Whether the task fails, or reports it and goes on, if records were deleted before a sink wrote them, a source's topic was created again, or the SQL source finds rows behind its offset."},
	{Name: "errors.restart.enable", Type: connect.SettingBoolean, Default: "true", Doc: "Restart a failed task."},
	{Name: "errors.restart.delay.max.ms", Type: connect.SettingLong, Default: "60000", Check: connect.AtLeast(1),
		Doc: "The longest pause before a restart. Pauses start at a second and double."},
	{Name: "errors.stall.timeout.ms", Type: connect.SettingLong, Default: "60000", Check: connect.AtLeast(1),
		Doc: "How long a task may neither make progress nor be caught up before its status flags a stall."},
}

// AddedPartitionsSetting says whether the keys of a captured table may move to other partitions.
const AddedPartitionsSetting = "topic.added.partitions.enable"

// SourceSettings are those that the worker reads from a source connector's config.
var SourceSettings = connect.Settings{
	{Name: "exactly.once.support", OneOf: []string{"requested", "required"}, Default: "requested",
		Doc: "With `required`, the config is rejected unless the connector and the worker can deliver exactly once."},
	{Name: "transaction.boundary", OneOf: []string{"poll", "interval", "connector"}, Default: "poll",
		Doc: "When an exactly-once source commits: after each batch at which it can resume (`poll` and `connector`), or at intervals."},
	{Name: "transaction.boundary.interval.ms", Type: connect.SettingLong, Check: connect.AtLeast(0), Doc: "That interval. By default the worker's `offset.flush.interval.ms`."},
	{Name: AddedPartitionsSetting, Type: connect.SettingBoolean, Default: "false",
		Doc: "Have a source that captures tables use the partitions that are added to its topics. Keys then move, so a reader that is behind can get a row's changes out of order."},
	{Name: "offsets.storage.topic", Check: CheckTopic, Doc: "A topic for this connector's offsets, instead of the worker's."},
	{Name: "topic.creation.groups", Type: connect.SettingList,
		Doc: "Names for groups of topics that are created with their own settings, under `topic.creation.NAME.`. The group `default` needs no mention."},
}

// TopicCreationSettings are those of a group of topic.creation.groups.
var TopicCreationSettings = connect.Settings{
	{Name: "include", Type: connect.SettingList, Check: checkPatterns, Doc: "Regular expressions for the group's topics."},
	{Name: "exclude", Type: connect.SettingList, Check: checkPatterns, Doc: "Regular expressions for topics that are not in the group."},
	{Name: "partitions", Type: connect.SettingInt, Check: checkCount, Doc: "The number of partitions; -1 for the brokers' default."},
	{Name: "replication.factor", Type: connect.SettingInt, Check: checkCount, Doc: "The replication factor; -1 for the brokers' default."},
}

// SinkSettings are those that the worker reads from a sink connector's config.
var SinkSettings = connect.Settings{
	{Name: "topics", Type: connect.SettingList, Check: checkTopics, Doc: "The topics to read."},
	{Name: "topics.regex", Check: checkPattern, Doc: "A regular expression for the whole names of the topics to read, instead of `topics`."},
}

// StepSettings are those that the worker reads from a transform's config.
var StepSettings = connect.Settings{
	{Name: "predicate", Doc: "The name of the predicate that selects the records to transform."},
	{Name: "negate", Type: connect.SettingBoolean, Default: "false", Doc: "Transform the records that the predicate does not select."},
}

func checkName(name string) error {
	if len(name) > nameBytesMax || !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl) {
		return fmt.Errorf("a name has at most %d bytes of UTF-8 and no control characters", nameBytesMax)
	}
	return nil
}

func checkTasks(value string) error {
	if n, _ := strconv.Atoi(value); n < 1 || n > tasksMax {
		return fmt.Errorf("%s is out of range; it must be between 1 and %d", value, tasksMax)
	}
	return nil
}

func checkCount(value string) error {
	if n, _ := strconv.Atoi(value); n != -1 && (n < 1 || n > 1<<15-1) {
		return fmt.Errorf("%s is out of range; it must be between 1 and 32767, or -1 for the brokers' default", value)
	}
	return nil
}

var topicName = regexp.MustCompile(`^[a-zA-Z0-9._-]+$`)

// CheckTopic returns an error unless name is a legal topic name.
func CheckTopic(name string) error {
	if len(name) > 249 || !topicName.MatchString(name) || name == "." || name == ".." {
		return fmt.Errorf("%.300q is not a topic name, which has 1 to 249 letters, digits, dots, underscores and hyphens", name)
	}
	return nil
}

func checkTopics(list string) error   { return checkEach(list, CheckTopic) }
func checkPatterns(list string) error { return checkEach(list, checkPattern) }

func checkEach(list string, check func(string) error) (err error) {
	for _, element := range (connect.Config{"": list}).List("") {
		err = errors.Join(err, check(element))
	}
	return err
}

func checkPattern(pattern string) error {
	_, err := regexp.Compile(pattern)
	if err == nil {
		_, err = regexp.Compile(Whole(pattern))
	}
	if err != nil {
		return fmt.Errorf("%w; the syntax is RE2, which has no lookaround and no back references", err)
	}
	return nil
}

// Whole returns a regular expression that matches only whole strings, as Java's matches does.
func Whole(pattern string) string { return "^(?:" + pattern + ")$" }

func matches(pattern, s string) bool {
	ok, _ := regexp.MatchString(Whole(pattern), s) // the pattern is validated
	return ok
}

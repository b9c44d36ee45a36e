// Package transforms has the transforms for change events: Debezium's ExtractNewRecordState,
// ByLogicalTableRouter and outbox EventRouter. They recognize an event by the name of its schema.
package transforms

package rest

import "github.com/moldau/moldau/internal/connect/store"

// ServerInfo is the response of GET /.
type ServerInfo struct {
	Version        string `json:"version"`
	Commit         string `json:"commit"`
	KafkaClusterID string `json:"kafka_cluster_id"`
}

// Health is the response of GET /health.
type Health struct {
	Status  string `json:"status"`
	Message string `json:"message"`
}

// Message is a response that only says what was done.
type Message struct {
	Message string `json:"message"`
}

// ConnectorInfo describes a connector.
type ConnectorInfo struct {
	Name   string            `json:"name"`
	Config map[string]string `json:"config"`
	Tasks  []store.ID        `json:"tasks"`
	Type   string            `json:"type"`
	// Warnings are only in the response to a change of the config.
	Warnings []string `json:"warnings,omitempty"`
}

// TaskInfo describes a task.
type TaskInfo struct {
	ID     store.ID          `json:"id"`
	Config map[string]string `json:"config"`
}

// ConnectorStatus is the status of a connector and its tasks.
type ConnectorStatus struct {
	Name      string       `json:"name"`
	Connector State        `json:"connector"`
	Tasks     []TaskStatus `json:"tasks"`
	Type      string       `json:"type"`
	Warnings  []string     `json:"warnings,omitempty"` // about the config
}

// State is what the statuses of connectors and tasks have in common.
type State struct {
	State    store.State `json:"state"`
	WorkerID string      `json:"worker_id"`
	Version  string      `json:"version"`
	Trace    string      `json:"trace,omitempty"`
}

// TaskStatus is the status of a task.
type TaskStatus struct {
	ID int `json:"id"`
	State
	Progress store.Progress `json:"progress"`
}

// Expanded is a connector in GET /connectors?expand=...
type Expanded struct {
	Status *ConnectorStatus `json:"status,omitempty"`
	Info   *ConnectorInfo   `json:"info,omitempty"`
	Target *Target          `json:"target,omitempty"`
}

// Target is the state that a connector is meant to have, which its status shows only once it is reached.
type Target struct {
	State store.Target `json:"state"`
	// Reason is set if a worker, and not a user, has stopped the connector.
	Reason string `json:"reason,omitempty"`
}

// Comparison names the settings whose stored values differ from those of a request.
type Comparison struct {
	Different []string `json:"different"`
}

// Topics are the topics that a connector has used.
type Topics struct {
	Topics []string `json:"topics"`
}

// Offsets are a connector's offsets.
type Offsets struct {
	Offsets []Offset `json:"offsets"`
}

// Offset is the offset of one partition.
type Offset struct {
	Partition map[string]any `json:"partition"`
	Offset    map[string]any `json:"offset"`
}

// PluginInfo describes a plugin.
type PluginInfo struct {
	Class   string `json:"class"`
	Type    string `json:"type"`
	Version string `json:"version"`
}

// SettingInfo is the definition of a setting.
type SettingInfo struct {
	Name          string   `json:"name"`
	Type          string   `json:"type"`
	Required      bool     `json:"required"`
	DefaultValue  *string  `json:"default_value"`
	Importance    string   `json:"importance"`
	Documentation string   `json:"documentation"`
	Group         *string  `json:"group"`
	OrderInGroup  int      `json:"order_in_group"`
	Width         string   `json:"width"`
	DisplayName   string   `json:"display_name"`
	Dependents    []string `json:"dependents"`
}

// Validation is the result of validating a config.
type Validation struct {
	Name       string             `json:"name"`
	ErrorCount int                `json:"error_count"`
	Groups     []string           `json:"groups"`
	Configs    []ValidatedSetting `json:"configs"`
	Warnings   []string           `json:"warnings,omitempty"`
}

// ValidatedSetting is one setting of a Validation.
type ValidatedSetting struct {
	Definition *SettingInfo `json:"definition"` // nil for an error about an entry that is no setting
	Value      SettingValue `json:"value"`
}

// SettingValue is a setting's value and what is wrong with it.
type SettingValue struct {
	Name              string   `json:"name"`
	Value             *string  `json:"value"`
	RecommendedValues []string `json:"recommended_values"`
	Errors            []string `json:"errors"`
	Visible           bool     `json:"visible"`
}

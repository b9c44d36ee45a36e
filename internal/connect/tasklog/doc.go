// Package tasklog carries a task's logger to its transforms, which get nothing but a context.
package tasklog

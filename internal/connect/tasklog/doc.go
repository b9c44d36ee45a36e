// Package tasklog passes the logger of a Connect task to its transforms, which receive only a context.
package tasklog

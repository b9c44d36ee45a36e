// Package findings collects what a review of a config against a database has found.
package findings

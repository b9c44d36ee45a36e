// Package debugapi defines the extension of DescribeCluster with which moldau debug bundle reads a
// node's state, settings, log, metrics and profiles. See docs/develop/format/extensions.md.
package debugapi

// Package schemalist reads all versions of any schema registry that has Confluent's API. It has no state.
package schemalist

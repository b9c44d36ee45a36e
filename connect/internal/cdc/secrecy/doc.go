// Package secrecy finds the columns that may have the values of a masked or excluded one under another name.
package secrecy

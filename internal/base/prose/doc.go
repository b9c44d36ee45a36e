// Package prose formats counts, lists and sizes for messages that people read.
package prose

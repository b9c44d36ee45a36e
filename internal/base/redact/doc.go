// Package redact removes secrets and users' data from texts that leave a process: secrets whose values
// are known, and the places in a message where unknown ones can be.
package redact

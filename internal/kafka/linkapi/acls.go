package linkapi

import (
	"fmt"

	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/tagged"
)

// A DescribeAcls request with AskOriginsField gets OriginsField in each ACL that a link keeps. That has the ids of
// all clusters through which the ACL has come, separated by spaces.
const (
	AskOriginsField tagged.Field[bool]   = 10_216
	OriginsField    tagged.Field[string] = 10_216
)

// ACLNotePrefix begins every ACLNote.
const ACLNotePrefix = "acl "

// ACLNote returns the name of the note with which a link remembers that it has created an ACL. The note's value
// is that of OriginsField. The name is stored.
func ACLNote(r acl.Rule) string {
	return fmt.Sprintf("%s%d %d %d %d %+q %+q %+q", ACLNotePrefix, r.Resource, r.Pattern, r.Operation, r.Permission, r.Name, r.Principal, r.Host)
}

// Package securitycmd implements moldau acl, moldau user and moldau quota.
package securitycmd

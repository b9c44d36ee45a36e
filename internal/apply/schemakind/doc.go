// Package schemakind defines the section schemas of moldau apply.
//
// A plan is made by carrying out its steps on a copy of the registry in memory, with the registry's
// own rules. So references and compatibility are checked before anything changes, also among the
// versions that the same run adds.
//
// Records name schemas by id. A version with an id is therefore imported under exactly that id or
// refused, and nothing is ever deleted permanently.
package schemakind

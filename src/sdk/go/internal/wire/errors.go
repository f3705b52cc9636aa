package wire

import (
	"errors"
	"slices"
	"strings"
)

// Error is a node's refusal of a call, or the reply "unavailable" if no node answered.
type Error struct {
	*Reply
	// Outage is true if the call met nothing but silence, "unavailable" and "deadline".
	Outage bool
}

// NewError returns a refusal that the client itself makes.
func NewError(name, detail string) *Error {
	return &Error{Reply: &Reply{Name: name, Detail: detail}}
}

func errClosed() error {
	return NewError("unavailable", "the client is closed")
}

func (e *Error) Error() string {
	if description := e.Description(); description != "" {
		return e.Name + ": " + description
	}
	return e.Name
}

// Description returns all that the refusal says to people.
func (e *Error) Description() string {
	parts := []string{e.Title, e.Detail, e.Unfinished.Cause, e.Advice, e.remedy()}
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), ": ")
}

// remedy returns what only the SDK knows about a refusal, or "".
func (e *Error) remedy() string {
	switch {
	case e.Name == "invalid" && strings.Contains(e.Detail, "is not a member of"):
		return "the nodes are older than this SDK: upgrade the nodes first"
	case e.Name == "mismatch" && slices.Contains(e.Fields, "hapax:types:go"):
		return "the request has another Go type, or differs in a field that is tagged `json:\"-\"`; " +
			"also tag such a field `hapax:\"-\"` if it may change between tries"
	}
	return ""
}

// Is reports whether err is an [Error] with one of these replies.
func Is(err error, names ...string) bool {
	var refusal *Error
	return errors.As(err, &refusal) && slices.Contains(names, refusal.Name)
}

// isDefinite reports whether err is a node's statement that a send had no effect and will have none.
func isDefinite(err error) bool {
	var refusal *Error
	return errors.As(err, &refusal) && refusal.Definite
}

// IsOutage reports whether err shows that the cluster is down, rather than overloaded or wrongly configured.
func IsOutage(err error) bool {
	var refusal *Error
	return errors.As(err, &refusal) && refusal.Outage
}

package kv

import (
	"slices"

	"diskv/kv/internal/request"
)

// Listen sets the receiver of all further publications, which may keep them. It gets them
// after the success of their command. It is no part of the state.
func (s *Store) Listen(listener func(Publication)) { s.exec.Publisher.Listener = listener }

// MayPublish reports whether the command, or a part of the transaction, can publish through the log.
func (p *Prepared) MayPublish() bool {
	if p.transaction != nil {
		return p.Write && slices.ContainsFunc(p.transaction.Commands, func(c request.Part) bool { return c.Spec.MayPublish() })
	}
	return p.Write && p.Spec.MayPublish()
}

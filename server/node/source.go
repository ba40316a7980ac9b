package node

import "diskv/internal/state/upstream"

// SourcePhase returns the condition of the link to the group's source. The leader holds the link,
// so a member without a leader knows of none.
func (s *Status) SourcePhase() upstream.Phase {
	if !s.HasLeader && s.Source.WantsLink() {
		return upstream.Connecting
	}
	return s.Source.Phase
}

// SourceLag returns the bytes of the source's stream that this member has yet to apply.
func (s *Status) SourceLag() (bytes int64, known bool) {
	bytes, known = s.Source.Lag()
	return bytes, known && s.HasLeader
}

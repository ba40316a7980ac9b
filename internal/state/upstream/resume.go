package upstream

import (
	"strings"

	"diskv/internal/redis/verdict"
)

// NoMemory is a part of the problem of a link that has stopped for lack of memory.
const NoMemory = verdict.NoMemoryForSource

// AwaitsMemory reports whether the link has stopped for a cause that more memory mends.
func (s *State) AwaitsMemory() bool {
	return s.Phase == Stopped && strings.Contains(s.Problem, NoMemory)
}

// Resumes reports whether a step claims a link after such a stop. Like every claim it names the newest link, so
// it cannot undo a later REPLICAOF.
func (s *State) Resumes(step *Step) bool {
	return step.Kind == Claim && step.Link == s.Link && s.AwaitsMemory()
}

// Crowded ends the problem of a copy that has found no room beside the old keys.
const Crowded = "; the next copy waits on disk, and then replaces the old keys"

// WasCrowded reports whether the last copy has failed in that way.
func (s *State) WasCrowded() bool { return strings.HasSuffix(s.Problem, Crowded) }

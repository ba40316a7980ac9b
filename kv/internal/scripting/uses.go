package scripting

import (
	"maps"
	"slices"

	"diskv/kv/internal/request"
)

// Only the log can protect a script from eviction, and EVALSHA_RO never goes through it. So the member logs a SCRIPT EXISTS for
// such calls, which counts as a use there. Nobody waits for it.

func (s *Scripts) noteUse(sha string) {
	if s.uses == nil {
		s.uses = map[string]struct{}{}
	}
	s.uses[sha] = struct{}{}
}

// TakeUses removes the noted uses, and returns the command that tells the group about them, or nil.
func (s *Scripts) TakeUses() []byte {
	if len(s.uses) == 0 {
		return nil
	}
	cmd := request.Command{User: request.Member, Args: [][]byte{[]byte("SCRIPT"), []byte("EXISTS")}}
	for _, sha := range slices.Sorted(maps.Keys(s.uses)) {
		cmd.Args = append(cmd.Args, []byte(sha))
	}
	s.uses = nil
	return cmd.Append(nil)
}

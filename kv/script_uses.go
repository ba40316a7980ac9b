package kv

import (
	"maps"
	"slices"
)

// Only the log can protect a script from eviction, and EVALSHA_RO never goes through it. So the member logs a SCRIPT EXISTS for
// such calls, which counts as a use there. Nobody waits for it.

func (s *scripting) noteUse(sha string) {
	if s.uses == nil {
		s.uses = map[string]struct{}{}
	}
	s.uses[sha] = struct{}{}
}

// TakeScriptUses returns the command that tells the group about the scripts which calls outside the log have used, or nil.
// It is not meant for embedding.
func (s *Store) TakeScriptUses() []byte {
	if len(s.scripting.uses) == 0 {
		return nil
	}
	cmd := Command{User: Member, Args: [][]byte{[]byte("SCRIPT"), []byte("EXISTS")}}
	for _, sha := range slices.Sorted(maps.Keys(s.scripting.uses)) {
		cmd.Args = append(cmd.Args, []byte(sha))
	}
	s.scripting.uses = nil
	return cmd.Append(nil)
}

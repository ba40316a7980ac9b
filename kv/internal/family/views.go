package family

import (
	"slices"

	"diskv/kv/internal/command"
)

// RunsOnView reports whether a command needs only a view of the keys. A view lacks the cursors
// of SCAN, and the access times that OBJECT shows.
func RunsOnView(s *command.Spec) bool {
	return Has(s) && !s.IsWrite() && s.Flags&command.KeepsCursors == 0 && !slices.Contains(objectSubcommands, s)
}

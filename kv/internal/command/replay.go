package command

import "diskv/internal/release"

// AsAtFirst returns the entry with which feature level 0.1 sees a command, whose keys decide on
// refusals. It may replace an element of args: that level's search for keys and for BLOCK ends at
// the option CLAIM, as at any unknown word.
func AsAtFirst(s *Spec, args [][]byte) *Spec {
	if ReadsStreams(s) {
		if r, _ := ParseStreamRead(s, args); r.Claims {
			args[r.claimAt] = []byte("?????")
		}
	}
	return AsAt(s.Level(), s, len(args))
}

// AsAt returns the entry with which a feature level sees a command with n arguments. Below [Entry.OptionsLevel] its arity is fixed.
func AsAt(l release.Level, s *Spec, n int) *Spec {
	if LevelWith(s, n) <= l {
		return s
	}
	fixed := *s
	fixed.Arity = -s.Arity
	return &fixed
}

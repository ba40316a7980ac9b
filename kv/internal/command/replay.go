package command

// AsAtFirst returns the entry with which feature level 0.1 sees a command, whose keys decide on
// refusals. It may replace an element of args: that level's search for keys and for BLOCK ends at
// the option CLAIM, as at any unknown word.
func AsAtFirst(s *Spec, args [][]byte) *Spec {
	if ReadsStreams(s) {
		if r, _ := ParseStreamRead(s, args); r.Claims {
			args[r.claimAt] = []byte("?????")
		}
	}
	if LevelWith(s, len(args)) == s.Level() {
		return s
	}
	fixed := *s
	fixed.Arity = -s.Arity
	return &fixed
}

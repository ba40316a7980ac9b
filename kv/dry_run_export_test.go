package kv

// RunDry runs an encoded write dry, without the limits of a low disk, and reports whether it would change anything.
func (s *Store) RunDry(encoded []byte, now int64) (changes, known bool) {
	effect := dryUnknown
	s.examineWrite(encoded, func(_ *Command, a *admission) { effect = s.runDry(nil, now, a, forEffect).effect })
	return effect == dryChanges, effect != dryUnknown
}

package keyspace

// The smallest loss that can be a mass deletion.
const (
	FewKeys  = 32
	FewBytes = 32 << 10
)

// Loss is an amount of deleted data. It is negative for added data.
type Loss struct{ Keys, Bytes int64 }

func (l *Loss) add(more Loss) { l.Keys, l.Bytes = l.Keys+more.Keys, l.Bytes+more.Bytes }

// lossOfPut returns the loss from a new version of a key. A small shrinkage is none, because
// a queue that its workers empty has lost nothing.
func lossOfPut(old, it Item, existed bool) Loss {
	if !existed {
		return Loss{Keys: -1, Bytes: -it.Size()}
	}
	if bytes := old.Size() - it.Size(); bytes < 0 || bytes >= FewBytes {
		return Loss{Bytes: bytes}
	}
	return Loss{}
}

// LastChange returns the newest record of the present command, which must have one.
func (s *Space) LastChange() *Change { return s.Journal.At(s.Journal.Len() - 1) }

// NetLosses offsets the losses of the records from an index of the journal on. So a key that
// moves is no loss.
func (s *Space) NetLosses(first int) {
	for i := s.Journal.Len() - 1; i > first; i-- {
		s.Journal.At(first).Loss.add(s.Journal.At(i).Loss)
		s.Journal.At(i).Loss = Loss{}
	}
}

package migrate

import (
	"reflect"
	"slices"
)

// KeepsCopy reports whether the checker of some stream has the parts of a collection.
func (m *Mover) KeepsCopy() bool {
	return slices.ContainsFunc(m.streams, func(s *stream) bool { return !reflect.ValueOf(s.checker).IsZero() })
}

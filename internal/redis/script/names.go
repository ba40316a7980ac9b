package script

// Names remembers the names of some short sources. Most programs send the same few scripts with each EVAL, and a
// comparison costs far less than SHA-1. The zero value is ready.
type Names struct {
	byLength [31]struct{ source, name string }
}

const maxNamedSource = 16 << 10 // bytes

// Of is [Digest].
func (n *Names) Of(source []byte, pass func(work int) bool) string {
	if len(source) == 0 || len(source) > maxNamedSource {
		return Digest(source, pass)
	}
	known := &n.byLength[len(source)%len(n.byLength)]
	if known.source != string(source) {
		known.source, known.name = string(source), SHA(source)
	}
	return known.name
}

package kv

import "diskv/internal/script"

// Libraries returns the sources of the libraries of functions, in the order of their names.
func (m *Image) Libraries() (sources []string) {
	m.programs.libraries.Ascend(func(l named[*script.Library]) bool {
		sources = append(sources, l.value.Source)
		return true
	})
	return sources
}

// Scripts returns the number of cached scripts.
func (m *Image) Scripts() int { return m.programs.scripts.Len() }

// HasUsers reports whether somebody has edited the users.
func (m *Image) HasUsers() bool { return m.users.Version != 0 }

// ChangedSettings returns the names of the settings that differ from their initial values. It
// omits standalone-replies, which each new group turns on by itself.
func (m *Image) ChangedSettings() (names []string) {
	for _, g := range GroupSettings {
		if field := g.field(&m.settings); *field != g.initial && field != &m.settings.StandaloneReplies {
			names = append(names, g.Name)
		}
	}
	return names
}

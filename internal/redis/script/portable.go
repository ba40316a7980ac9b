package script

import "strings"

// The global tables that some servers lack. A Redis that gets a library with an unknown name in its full copy
// ends, and cannot start again.
const (
	valkeyTable = "server"
	clockTable  = "os"
)

// NeedsValkey reports whether the library names something that only Valkey has.
func (l *Library) NeedsValkey() bool {
	return l.chunk.Reads(valkeyTable) || strings.Contains(l.Source, "redis.VALKEY_VERSION") || strings.Contains(l.Source, "redis.SERVER_NAME")
}

// NeedsClock reports whether the library names the table os.
func (l *Library) NeedsClock() bool { return l.chunk.Reads(clockTable) }

package history

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAPlaceholderStaysInItsSegment(t *testing.T) {
	for pattern, keys := range map[string]struct{ matching, others string }{
		"user:*":         {"user:7 user:7:session", "users"},
		"user:<n>":       {"user:7 user:123", "user:7:session user:lock:7 user:ann user:7.lock user"},
		"t1<n>":          {"t1 t12", "t2 t1x token:1"},
		"u_<n>_cart":     {"u_7_cart", "u_7_session u_x_cart"},
		"user:<id>:cart": {"user:a-7:cart user::cart", "user:7:old:cart user:7:carts"},
		`\*[<]n>:<n>`:    {"*<n>:7", "*7:7 a<n>:7"},
	} {
		for key := range strings.FieldsSeq(keys.matching) {
			require.True(t, matchesPattern(pattern, []byte(key)), "%s %s", pattern, key)
		}
		for key := range strings.FieldsSeq(keys.others) {
			require.False(t, matchesPattern(pattern, []byte(key)), "%s %s", pattern, key)
		}
	}
}

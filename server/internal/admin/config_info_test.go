package admin

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSettingsDescribeTheirValues(t *testing.T) {
	for name, want := range map[string]string{
		"loglevel":                  "type enum flags values debug verbose notice warning nothing",
		"maxclients":                "type numeric flags alias max-clients range 1 4294967295",
		"maxmemory":                 "type numeric flags range 0 9223372036854775807",
		"client-query-buffer-limit": "type numeric flags range 1048576 9223372036854775807",
		"activerehashing":           "type bool flags",
		"rdbchecksum":               "type bool flags immutable",
		"requirepass":               "type string flags sensitive",
		"save":                      "type special flags multi-arg",
		"replicaof":                 "type special flags multi-arg alias slaveof",
		"slaveof":                   "type special flags multi-arg alias alias replicaof",
	} {
		var words []string
		for frame := range strings.FieldsSeq(string(findSetting(name).appendInfo(nil, name))) {
			if !strings.ContainsAny(frame[:1], "%*$") {
				words = append(words, frame)
			}
		}
		require.Equal(t, "name "+name+" "+want, strings.Join(words, " "))
	}
}

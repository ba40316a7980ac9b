package release

import (
	"fmt"
	"strconv"
	"strings"
)

// RedisVersion is a version of Redis that a group reports, with a byte each for major, minor and patch. Libraries
// choose their commands by it, so an upgrade never changes it.
type RedisVersion int64

// The versions that a group has without a CONFIG SET. They belong to the log format.
const (
	// OldGroupRedis is that of a group from before [VersionSetting]. Valkey reports it too.
	OldGroupRedis RedisVersion = 0x07_02_04
	// NewGroupRedis is the release whose modules diskv follows. From 8.4 on, libraries would expect FT.HYBRID.
	NewGroupRedis RedisVersion = 0x08_00_00
)

func (v RedisVersion) String() string { return fmt.Sprintf("%d.%d.%d", v>>16, v>>8&0xff, v&0xff) }

// ParseRedisVersion reads a version such as 8.0 or 7.2.4.
func ParseRedisVersion(text string) (v RedisVersion, ok bool) {
	parts := strings.Split(text, ".")
	if len(parts) == 2 {
		parts = append(parts, "0")
	}
	for _, part := range parts {
		n, err := strconv.ParseUint(part, 10, 8)
		if err != nil {
			return 0, false
		}
		v = v<<8 | RedisVersion(n)
	}
	return v, len(parts) == 3 && v>>16 > 0
}

package switchover

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// Summary is the part of a [State] that directs the applications. A member shows it to proxies, without a login.
type Summary struct {
	Version uint64
	Phase   Phase
	Primary Primary
}

// Primary is the Redis that takes the applications' commands. The zero value means that the group takes them.
type Primary struct {
	Address string
	TLS     bool
}

// Summary returns the summary of a move whose source needs TLS, or not.
func (s *State) Summary(tls bool) Summary {
	return Summary{Version: s.Version, Phase: s.Phase, Primary: Primary{Address: s.Primary(), TLS: tls && s.Phase.Follows()}}
}

// AppendFields appends the names and values for a member's identity. A group that has never moved has none.
func (s Summary) AppendFields(fields []string) []string {
	if s.Version == 0 {
		return fields
	}
	return append(fields, "move_version", strconv.FormatUint(s.Version, 10), "move_phase", s.Phase.String(),
		"source", s.Primary.Address, "source_tls", strconv.FormatBool(s.Primary.TLS))
}

// ParseSummary reads the fields of an identity.
func ParseSummary(fields map[string]string) Summary {
	version, _ := strconv.ParseUint(fields["move_version"], 10, 64)
	phase := max(slices.Index(phaseWords[:], fields["move_phase"]), 0)
	return Summary{Version: version, Phase: Phase(phase), Primary: Primary{Address: fields["source"], TLS: fields["source_tls"] == "true"}}
}

// MemberName is the client name of the connection on which a member asks its source for the lag.
const MemberName = "diskv-member"

// RosterInterval is the time after which a proxy adds a new connection to its [RosterName].
const RosterInterval = 250 * time.Millisecond

// rosterPrefix begins the name of a proxy's own connection to Redis.
const rosterPrefix = "diskv-proxy:"

// RosterName returns the client name by which a proxy tells diskvctl the ids of its connections at Redis.
// These keep the names of their applications, because BullMQ finds its workers by them.
func RosterName(ids []int64) string {
	name := []byte(rosterPrefix)
	for _, id := range ids {
		name = append(strconv.AppendInt(name, id, 10), ',')
	}
	return string(name)
}

// ParseRoster returns the ids in a client name, and whether that is the name of a proxy.
func ParseRoster(name string) (ids []string, isRoster bool) {
	list, isRoster := strings.CutPrefix(name, rosterPrefix)
	if !isRoster {
		return nil, false
	}
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' }), true
}

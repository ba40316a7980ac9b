package relay

import (
	"strconv"
	"strings"
	"time"
)

// Move is what a member tells the proxies about diskvctl migrate, in its identity.
type Move struct {
	Version uint64 // grows with each phase; 0: the group has never moved
	Open    bool   // the move has not ended, so the side may change
	Primary Primary
	// Hold is the time for which new connections should wait, counted from the first answer that names it.
	Hold time.Duration
}

// Primary is the Redis that takes the applications' commands. The zero value means that the group takes them.
type Primary struct {
	Address string
	TLS     bool
}

// AppendFields appends the names and values for an identity.
func (m Move) AppendFields(fields []string) []string {
	if m.Version == 0 {
		return fields
	}
	return append(fields, "move_version", strconv.FormatUint(m.Version, 10), "move_open", strconv.FormatBool(m.Open), "move_hold", m.Hold.String(),
		"source", m.Primary.Address, "source_tls", strconv.FormatBool(m.Primary.TLS))
}

// ParseMove reads the fields of an identity.
func ParseMove(fields map[string]string) Move {
	version, _ := strconv.ParseUint(fields["move_version"], 10, 64)
	hold, _ := time.ParseDuration(fields["move_hold"])
	primary := Primary{Address: fields["source"], TLS: fields["source_tls"] == "true"}
	return Move{Version: version, Open: fields["move_open"] == "true", Primary: primary, Hold: hold}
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
	return strings.Split(strings.TrimSuffix(list, ","), ","), true
}

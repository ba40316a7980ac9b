package monitor

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"
)

// reportReplica describes a server that follows the group. Other readers of the feed count as clients.
type reportReplica struct {
	Address string `json:"address"`
	Copying bool   `json:"copying"`
	Lag     int64  `json:"lag_bytes"`
	Refused bool   `json:"refused,omitempty"` // it gets no copy, because it could not load the data
}

// replicas returns the servers that read from this member.
func (m *Monitor) replicas() []reportReplica {
	all := []reportReplica{}
	if m.metrics.Feed == nil {
		return all
	}
	for _, l := range m.metrics.Feed.Links() {
		if l.Port != 0 {
			all = append(all, reportReplica{Address: net.JoinHostPort(l.IP, strconv.Itoa(l.Port)), Copying: l.State != "online", Lag: l.Behind})
		}
	}
	if r := m.metrics.Feed.Refusal(); r != nil {
		all = append(all, reportReplica{Address: r.Replica, Refused: true})
	}
	return all
}

// observeReplicas notes the replicas that come to this member, and those that leave it.
func (j *journal) observeReplicas(now time.Time, replicas []reportReplica) {
	j.mu.Lock()
	defer j.mu.Unlock()
	var addresses []string
	j.now = now
	for _, r := range replicas {
		if r.Refused {
			continue
		}
		addresses = append(addresses, r.Address)
		if !slices.Contains(j.replicas, r.Address) {
			j.note(fmt.Sprint("replica ", r.Address), "The replica at %s has connected.", r.Address)
		}
	}
	for _, address := range j.replicas {
		if !slices.Contains(addresses, address) {
			j.note(fmt.Sprint("replica ", address), "The replica at %s has left.", address)
		}
	}
	j.replicas = addresses
}

package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"diskv/internal/groupopt"
	"diskv/internal/input"
	"diskv/internal/sizing"
)

// staleArchive is the age of the oldest write without a backup from which a group is unhealthy.
const staleArchive = 30 * time.Second

// archiveStatus describes the continuous backup of a group.
type archiveStatus struct {
	// Lag is the age of the oldest write that no restorable moment has; 0 if they have all.
	Lag float64 `json:"lag_seconds"`
}

// concern is a fault of a member's options or memory.
type concern struct {
	rank   int
	remark string // in the member's row
	next   string
}

func (m *member) archives() bool { return m.info["archive_enabled"] == "1" }

func (m *member) archiveLag() time.Duration {
	return time.Duration(m.number("archive_lag_ms")) * time.Millisecond
}

// examineOptions adds the archive of the group, and the concerns about each member.
func (g *groupStatus) examineOptions() {
	var leader *member
	var lag time.Duration
	for i := range g.probed {
		m := &g.probed[i]
		if m.role() == "leader" {
			leader = m
		}
		if m.archives() {
			g.Archive, lag = &archiveStatus{}, max(lag, m.archiveLag())
		}
	}
	if leader != nil && leader.archives() { // the others learn later what it has written
		lag = leader.archiveLag()
	}
	if g.Archive != nil {
		g.Archive.Lag = lag.Seconds()
	}
	if leader == nil {
		return
	}
	for i := range g.probed {
		if m, ms := &g.probed[i], &g.Members[i]; m.err == nil && (m.ready() || m.place.state == placeJoining) {
			ms.concerns = slices.Concat(g.archiveConcerns(m, leader), g.memoryConcerns(m, leader), g.optionConcerns(m, leader))
			for _, c := range ms.concerns {
				ms.Concerns = append(ms.Concerns, c.remark)
			}
		}
	}
}

func (g *groupStatus) archiveConcerns(m, leader *member) []concern {
	lag, cause := m.archiveLag().Round(time.Second), m.info["archive_error"]
	switch {
	case g.Archive == nil || !m.archives() && !m.ready():
	case !m.archives():
		return []concern{{rankOptions, "has no archive", "the backups end while it leads: restart it with the --archive of the others"}}
	case m.info["archive_writable"] == "0":
		return []concern{{rankArchive, "cannot write the archive", cause}}
	case m == leader && lag > staleArchive:
		return []concern{{rankArchive, fmt.Sprintf("has not archived the writes of the last %v", lag), strings.TrimPrefix(cause+"; check the store of the archive", "; ")}}
	case leader.archives() && lag > leader.archiveLag()+2*staleArchive:
		return []concern{{rankArchive, fmt.Sprintf("has not seen the leader's writes to the archive for %v", lag), "check that both use the same directory or bucket"}}
	}
	return nil
}

func (g *groupStatus) memoryConcerns(m, leader *member) []concern {
	own, limit, room, configured := m.number("member_max_memory"), leader.number("maxmemory"), leader.number("data_room"), leader.number("data_cap")
	used, level := leader.number("used_memory"), sizing.LevelOf(leader.info["feature_level"])
	roomOf := func(m *member) uint64 { return uint64(sizing.Room(int64(m.number("member_max_memory")), level)) }
	othersFit := slices.ContainsFunc(g.probed, func(other member) bool { return roomOf(&other) > used })
	switch needed := leader.number("member_max_memory_needed"); {
	case own == 0:
	case m.place.state == placeJoining && own < needed:
		return []concern{{rankOptions, "has too little memory to count", fmt.Sprintf("restart it with --max-memory %d, or remove it", needed)}}
	case m.place.state == placeVoter && roomOf(m) < limit:
		return []concern{{rankOptions, "has too little memory for the data",
			fmt.Sprintf("restart it with --max-memory %d or more, or let the group evict with CONFIG SET maxmemory %d", sizing.Needed(int64(limit), level), roomOf(m))}}
	case m.place.state == placeVoter && roomOf(m) < used && othersFit && leader.info["maxmemory_policy"] == "noeviction":
		return []concern{{rankOptions, "has too little memory for the data, so the group refuses writes", "restart it with the --max-memory of the others"}}
	case m.place.state == placeVoter && roomOf(m) == room && configured > room:
		return []concern{{rankWait, fmt.Sprintf("limits the data to %d bytes, below maxmemory %d", room, configured),
			fmt.Sprintf("restart it with --max-memory %d, or lower maxmemory", sizing.Needed(int64(configured), level))}}
	}
	return nil
}

func (g *groupStatus) optionConcerns(m, leader *member) (all []concern) {
	for o := range groupopt.Count {
		own, led := m.info[optionField("option", o)], leader.info[optionField("option", o)]
		set := fmt.Sprintf("diskvctl%s option set %v ", g.addrFlag(), o)
		switch flag := m.info[optionField("overridden", o)]; {
		case flag != "":
			all = append(all, concern{rankWait, fmt.Sprintf("has --%v %s, but follows the group's %s", o, flag, own),
				"remove that flag, or change the group with " + set + input.ShellWord(groupopt.Unquote(flag))})
		case own == led || own == "" || led == "" || !m.ready():
		case o <= groupopt.Retention && (!m.archives() || !leader.archives()):
		default:
			all = append(all, concern{rankWait, fmt.Sprintf("has --%v %s, and the leader %s", o, own, led),
				"give all members the same flag, or from feature level 0.3 on run " + set + "VALUE"})
		}
	}
	return all
}

// summary returns the archive's part of the group's headline.
func (a *archiveStatus) summary() string {
	if a.Lag == 0 {
		return "archive complete"
	}
	return fmt.Sprintf("archive %v behind", max(time.Duration(a.Lag*float64(time.Second)).Round(time.Second), time.Second))
}

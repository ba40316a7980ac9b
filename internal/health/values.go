package health

import (
	"fmt"
	"slices"

	"diskv/internal/release"
	"diskv/internal/sizing"
)

// Values describes the setting values-on-disk, and the value files of a member. Sizes are in bytes.
type Values struct {
	On       bool
	Sparable int64 // the part of the data that does not count toward the data limit with the setting

	Damage     string // of a file that is not replaced yet
	LostKeys   string // quoted
	SpillError string
	Hung       bool
	Reloading  bool // its log needs a damaged value that the others have changed, so it waits for a copy
}

// TurnOnValues is the command that moves the values of a group to its disks.
const TurnOnValues = "CONFIG SET values-on-disk yes"

func (r *reader) values() Values {
	return Values{
		On: r.flag("values_on_disk"), Sparable: r.number("values_sparable_bytes"),
		Damage: r.text("values_damage"), LostKeys: r.text("values_lost_keys"), SpillError: r.text("values_spill_error"), Hung: r.flag("values_hung"),
		Reloading: r.flag("values_reloading"),
	}
}

// Spared returns the part of the data that does not count toward the data limit.
func (f *Facts) Spared() int64 {
	if f.Values.On {
		return f.Values.Sparable
	}
	return 0
}

// resident returns the other part.
func (f *Facts) resident() int64 { return f.Memory.Used - f.Spared() }

// capacity returns the size at which data of the present kind fills some room.
func (f *Facts) capacity(room int64) int64 { return sizing.Capacity(room, f.Memory.Used, f.resident()) }

// roomFor is the inverse of capacity.
func (f *Facts) roomFor(data int64) int64 { return sizing.Resident(data, f.Memory.Used, f.resident()) }

// FreeFor returns how much more data of some kind the memory limit admits. The arguments describe a sample of it.
func (f *Facts) FreeFor(data, sparable int64) int64 {
	m := &f.Memory
	if !f.Values.On {
		return m.Limit - m.Used
	}
	free := sizing.Capacity(max(m.Room-f.resident(), 0), data, data-sparable)
	if m.Cap != 0 {
		return min(free, m.Cap-m.Used)
	}
	return free
}

// MayUseDisk reports whether the group lacks values-on-disk, and could turn it on.
func (f *Facts) MayUseDisk() bool {
	return !f.Values.On && f.Level != "" && !release.Lacks(f.Level, release.ValuesOnDisk)
}

// diskAdvice returns a further sentence for a full group, if values-on-disk would give it room for much more data.
func (f *Facts) diskAdvice() string {
	m := &f.Memory
	capped := m.Cap != 0 && m.Cap <= m.Room
	if !f.MayUseDisk() || capped || !sizing.GainsFromDisk(m.Used, f.Values.Sparable) {
		return ""
	}
	return fmt.Sprintf(" With %s, the same memory holds about %s of such data.", TurnOnValues, Size(sizing.Capacity(m.Room, m.Used, m.Used-f.Values.Sparable)))
}

// awaitsValue reports whether a member votes, but cannot execute the log without a value or a copy from the others.
func (m *Member) awaitsValue() bool {
	if m.Facts == nil || !m.counts() || m.active() {
		return false
	}
	v := &m.Facts.Values
	return v.Reloading || v.Damage != "" && (m.State == CutOff || m.State == Behind)
}

// stalledByValues explains a group whose leader lacks a majority of members that execute the log.
func (j *judge) stalledByValues() {
	waiting := j.subject(j.those((*Member).awaitsValue), "waits for a damaged value", "wait for damaged values")
	j.find(groupDown, waiting+", so the leader can complete only a few more writes until a majority has caught up",
		"Wait: each member gets its values or a copy of the data by itself, one after the other. Start any member that is down. "+stopNobody)
}

// values looks at the value files of a member.
func (j *judge) values(m *Member) {
	v := &m.Facts.Values
	checkDisk := "Check the disk of " + m.place() + "."
	switch {
	case v.LostKeys != "":
		j.findAt(m, valuesLost, "has damaged values that no other member has supplied, so reads of their keys fail",
			"Start any member that is down. Otherwise write these keys again, or delete them. "+checkDisk).Detail = v.LostKeys
	case v.Damage != "":
		j.findAt(m, valuesDamaged, "has a damaged value file", "It replaces the file by itself. "+checkDisk).Detail = v.Damage
	}
	switch {
	case v.SpillError != "":
		j.findAt(m, spillFails, "cannot write value files, so its writes stop when its memory is full", checkDisk+" It keeps trying.").Detail = v.SpillError
	case v.Hung:
		j.findAt(m, valuesHang, "waits for a value file, and its disk does not answer", checkDisk)
	}
}

// clusterValues warns of a group that gets shards from groups whose data is far larger than its memory. The move would stop, or evict.
func (j *judge) clusterValues(c *Cluster) {
	own := j.newest()
	larger := func(m *Member) bool { return m.Facts.Values.On && m.Facts.Memory.Used > own.Memory.Room }
	if j.Group != c.Masters && !j.Leaving && own.MayUseDisk() && slices.ContainsFunc(c.answering(), larger) {
		j.find(valuesInMemory, j.Name+" lacks values-on-disk, with which another group holds more data than fits here",
			"The setting belongs to each group. Send "+TurnOnValues+" to a member of "+j.Name+".")
	}
}

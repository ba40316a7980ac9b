package health

import (
	"cmp"
	"fmt"
	"slices"

	"diskv/internal/bytesize"
	"diskv/internal/state/cold"
	"diskv/internal/state/sizing"
)

// Values describes the setting values-on-disk, and the value files of a member. Sizes are in bytes.
type Values struct {
	On       bool
	Sparable int64 // the part of the data that does not count toward the data limit with the setting

	Damage   string // of a file that is not replaced yet
	LostKeys string // quoted
	// MissingKeys are like LostKeys, but some of the members that lack their values are only behind.
	MissingKeys string
	SpillError  string
	Hung        bool
	Reloading   bool // its log needs a damaged value that the others have changed, so it waits for a copy
	Salvaging   bool // its log needs a lost value, so it repairs the other values, and then exits

	AcceptsBacklog bool // it is Reloading, and has the memory to vote for further entries
}

// TurnOnValues is the command that moves the values of a group to its disks.
const TurnOnValues = "CONFIG SET values-on-disk yes"

func (r *reader) values() Values {
	return Values{
		On: r.flag("values_on_disk"), Sparable: r.number("values_sparable_bytes"),
		Damage: r.text("values_damage"), LostKeys: r.text("values_lost_keys"), SpillError: r.text("values_spill_error"), Hung: r.flag("values_hung"),
		MissingKeys: r.text("values_missing_keys"),
		Reloading:   r.flag("values_reloading"), Salvaging: r.flag("values_salvaging"), AcceptsBacklog: r.flag("values_accepts_backlog"),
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

// MayUseDisk reports whether the group lacks values-on-disk.
func (f *Facts) MayUseDisk() bool { return !f.Values.On && f.Level != "" }

// diskAdvice returns a further sentence for a full group, if values-on-disk would give it room for much more data.
func (f *Facts) diskAdvice() string {
	m := &f.Memory
	capped := m.Cap != 0 && m.Cap <= m.Room
	if !f.MayUseDisk() || capped || !sizing.GainsFromDisk(m.Used, f.Values.Sparable) {
		return ""
	}
	return fmt.Sprintf(" With %s, the same memory holds about %s of such data.", TurnOnValues, bytesize.Format(sizing.Capacity(m.Room, m.Used, m.Used-f.Values.Sparable)))
}

// awaitsValue reports whether a member votes, but cannot execute the log without a value or a copy from the others.
func (m *Member) awaitsValue() bool {
	if m.Facts == nil || !m.counts() {
		return false
	}
	return m.Facts.LacksValue() || m.Facts.Values.Damage != "" && (m.State == CutOff || m.State == Behind || m.State == Waiting)
}

// LacksValue reports whether a member executes nothing until it gets a damaged value, or a copy of the data. f may be nil.
func (f *Facts) LacksValue() bool {
	return f != nil && (f.Values.Reloading || f.Values.Hung && f.Values.Damage != "")
}

// CanLose returns how many of its ready voters a group can lose, given their facts, which may be nil.
func CanLose(ready []*Facts, majority int) int {
	intact := 0
	for _, f := range ready {
		if f == nil || f.Values.Damage == "" {
			intact++
		}
	}
	return Spare(len(ready), intact, majority)
}

// Spare is [CanLose] for the numbers of ready voters, and of those among them without damage. A majority must remain, and
// an intact member: the others may all lack the same value.
func Spare(ready, intact, majority int) int { return max(min(ready-majority, intact-1), 0) }

// VotesWithoutState reports whether a member that waits for a copy still counts toward its leader's majority. Either facts may be nil.
func VotesWithoutState(id int, own, leader *Facts) bool {
	if own == nil || leader == nil {
		return false
	}
	return own.Values.AcceptsBacklog && own.HasLeader && own.Progress.DiskError == "" && leader.Progress.Behind[id] == ""
}

func (f *Facts) salvages() bool { return f.Values.Salvaging }

// stoppedByLostValue explains a group whose log needs a value that no member has.
func (j *judge) stoppedByLostValue() {
	members := j.having((*Facts).salvages)
	j.find(groupDown, j.subject(members, "needs", "need")+" a value that no member has intact",
		"Keep all members running: each one repairs its other values, and then exits. When each has exited once, restore a backup, "+
			"or drop the key with diskvlog recover --force-new-group --drop-damaged-values: see "+lostMajorityPage+".").Detail = members[0].Facts.Values.LostKeys
}

// stalledByValues explains a group whose leader lacks a majority of members that execute the log.
func (j *judge) stalledByValues() {
	waiting := j.subject(j.those((*Member).awaitsValue), "waits for a damaged value", "wait for damaged values")
	next := "Wait: each member gets its values or a copy of the data by itself, one after the other. Start any member that is down. " + stopNobody
	if lost := j.inState(Lost); len(lost) > 0 {
		next += "\nKeep the quarantine of " + List(lost, (*Member).place) + ": it may have the last copy. If no member applies a slot or copies data for" +
			" several minutes, no copy is left. Then restore a backup, or drop the key with diskvlog recover --force-new-group --drop-damaged-values: see " + lostMajorityPage + "."
	}
	j.find(groupDown, waiting+", so writes wait until a majority has caught up", next)
}

// damageBlocksCopies reports whether the group is down, and the members that it needs get no copy from its damaged leader.
func (j *judge) damageBlocksCopies() bool {
	return !j.Serving && j.lacksSource() && j.Leader.Facts.Values.Damage != ""
}

// lacksSource reports whether the copy of some member keeps failing at a damaged snapshot.
func (j *judge) lacksSource() bool {
	leader := j.leaderFacts()
	return leader != nil && slices.ContainsFunc(j.Members, func(m *Member) bool { return leader.Progress.CopyProblems[m.ID] == cold.UnreadableSource })
}

// blockedByDamage explains such a group. Dropping the values is the last resort, and needs the answer of every member.
func (j *judge) blockedByDamage() {
	v := &j.Leader.Facts.Values
	f := j.find(groupDown, j.Leader.Name+" has damaged values, so the members that a majority needs get no copy of the data", "")
	f.Detail = v.Damage
	absent := j.those(func(m *Member) bool { return m.Facts == nil && !m.loads() || !j.hears(m) })
	switch keys := cmp.Or(v.MissingKeys, v.LostKeys); {
	case len(absent) > 0:
		f.Next = "Start diskvd at " + List(absent, func(m *Member) string { return m.Address }) +
			", which may have these values. If it runs there, check the network. Keep the other members running."
	case keys == "":
		f.Next = "Keep all members running, and run diskvctl status again in a minute: the leader asks the others for these values. Check the disk of " + j.Leader.place() + "."
	default:
		f.Text = "no member of " + j.Name + " has some values intact, so the members that a majority needs get no copy of the data"
		f.Detail = keys
		f.Next = "Every member has answered. Restore a backup, or stop the group, and begin a new one without these keys, with " +
			"diskvlog recover --force-new-group --drop-damaged-values: see " + lostMajorityPage + ". " +
			"Run diskvlog survivor at every member first, because the quarantine of a lost disk may have the values."
	}
}

// freeSnapshot returns a further step for a member with a failing disk, whose snapshot may be the only way past a damaged value.
func (j *judge) freeSnapshot() string {
	if j.Serving || !slices.ContainsFunc(j.Members, (*Member).awaitsValue) {
		return ""
	}
	return "\nThe others wait for a damaged value, and may need its snapshot. If only its IDENTITY or its log stays unreadable, stop it," +
		" rename IDENTITY to IDENTITY.old, and start it. It then recovers as after a lost disk, and uses that snapshot."
}

// values looks at the value files of a member.
func (j *judge) values(m *Member) {
	v := &m.Facts.Values
	checkDisk := "Check the disk of " + m.place() + "."
	lost := v.LostKeys
	if lost == "" && j.lacksSource() { // the members that are behind will never get these values
		lost = v.MissingKeys
	}
	switch {
	case lost != "" && !j.damageBlocksCopies(): // SET and DEL need a majority
		j.findAt(m, valuesLost, "has damaged values that no other member has supplied, so reads of their keys fail",
			"SET or DEL these keys (after FT.DROPINDEX, if an index has them), or restore a backup. "+keepLists+checkDisk).Detail = lost
	case v.Damage != "" && m == j.Leader && j.damageBlocksCopies(): // the outage names it
	case v.Damage != "":
		j.findAt(m, valuesDamaged, "has a damaged value file", "It replaces the file by itself. "+checkDisk).Detail = v.Damage
	}
	switch {
	case v.SpillError != "":
		j.findAt(m, spillFails, "cannot write value files, so its writes stop when its memory is full", checkDisk+" It keeps trying.").Detail = v.SpillError
	case v.Hung && v.Salvaging: // its lost values are the cause
	case v.Hung && v.Damage != "":
		j.findAt(m, valuesHang, "waits for a value that neither its disk nor another member has supplied", "Start any member that is down. "+checkDisk)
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

// keepLists follows the advice to delete a key with a lost value, which may be one block of a backlog.
const keepLists = "To keep the rest of a long list, follow docs/troubleshooting.md#a-lost-part-of-a-long-list instead. "

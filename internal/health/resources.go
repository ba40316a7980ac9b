package health

import (
	"fmt"
	"strings"
	"time"

	"diskv/internal/bytesize"
	"diskv/internal/release"
	"diskv/internal/state/sizing"
)

const (
	// NearlyFull is the share of the memory limit, or of the connections, above which a warning is due.
	NearlyFull = 0.9
	// OverrunMemory is the time for which a member tells of a command that it has refused for its size.
	OverrunMemory = 10 * time.Minute

	notableScripts = 10 // the divisor of the memory limit above which the scripts deserve a note

	repairMemory = 24 * time.Hour // for which a repair is a warning
	maxScrubAge  = 24 * time.Hour // twice the interval of scrubs

	// The fsync latency that any local SSD achieves.
	maxSyncP50 = 10 * time.Millisecond
	maxSyncP99 = 100 * time.Millisecond
)

func (j *judge) files(m *Member) {
	files, damaged := &m.Facts.Files, filesDamaged.worseIf(!j.Serving, Unavailable)
	switch {
	case files.RepairError != "":
		j.findAt(m, damaged, "cannot repair its files", "Do not stop it. Fix the cause, or save its data with diskvctl backup.").Detail = files.RepairError
	case files.Damaged:
		j.findAt(m, damaged, "has damaged files", "Do not stop it. It does not vote until it has written them again from memory.").Detail = files.Finding
	case files.Finding != "" && m.Facts.Values.Damage == "" && m.Facts.Now.Sub(files.FoundAt) < repairMemory:
		j.findAt(m, filesRepaired, "has repaired damaged files", "Find the cause. Its log names any value that was lost. This warning ends after a day.").Detail = files.Finding
	}
	switch {
	case m.Facts.Values.Damage != "": // each scrub fails until the repair, and the finding about the values has the next step
	case files.CheckError != "":
		j.findAt(m, filesUnverified, "cannot verify its files", "Fix the cause before a restart, and run diskvctl scrub.").Detail = files.CheckError
	case !files.ScrubbedAt.IsZero() && m.Facts.Now.Sub(files.ScrubbedAt) > maxScrubAge:
		j.findAt(m, scrubOverdue, "has not verified its files for a day", "Run diskvctl scrub, which shows the cause.")
	}
	if files.Foreign > 0 {
		j.findAt(m, filesForeign, "has "+count(files.Foreign, "foreign file", "foreign files")+" in wal/", "Move them out of the data directory. Its log names them.")
	}
}

func count(n int64, one, several string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprint(n, " ", several)
}

// NeededSpace returns the free bytes that a member needs for its log and its next snapshot.
func (f *Facts) NeededSpace() int64 { return f.Disk.MinFree + 2*max(f.Memory.Dataset-f.Spared(), 0) }

// LacksSpace reports whether the member's own disk is below --min-free-bytes. No free bytes may also mean unknown.
func (f *Facts) LacksSpace() bool {
	return f.Disk.Free < f.Disk.MinFree && (f.Disk.Free > 0 || f.Disk.Low)
}

// spaceToFree returns the bytes that end a low disk, also after a copy that the member needs.
func (f *Facts) spaceToFree() int64 { return max(f.Disk.MinFree-f.Disk.Free, f.Progress.ToKeepUp) }

func (j *judge) disk(m *Member) {
	d := &m.Facts.Disk
	switch {
	case m.Facts.LacksSpace(): // see lowDisks
	case d.LacksInodes:
		j.findAt(m, fewInodes, "has a disk with few free inodes", freeInodes(m))
	case d.SnapshotFailed:
		j.findAt(m, snapshotFails, "cannot write a snapshot, so its log grows", "Check the disk of "+m.place()+". The log of the process has the error.")
	case d.Free < m.Facts.NeededSpace():
		j.findAt(m, diskSmall, fmt.Sprintf("has %s of free disk space, and needs %s", bytesize.Format(d.Free), bytesize.AtLeast(m.Facts.NeededSpace())), "Free space on the disk, or enlarge it.")
	}
	faster := "Look for other load on the disk of " + m.place() + ", or move --dir to a local SSD."
	latency := fmt.Sprintf("fsync p50 %v, p99 %v", d.SyncP50, d.SyncP99)
	switch {
	case d.SlowSyncs:
		j.findAt(m, diskSlow, "has a slow disk", faster).Detail = latency
	case d.InMemory:
		j.findAt(m, diskUnfit, "has its data directory in memory, and a reboot erases it", "Move --dir to a disk.")
	case d.SyncP50 > maxSyncP50 || d.SyncP99 > maxSyncP99:
		j.findAt(m, diskUnfit, "has a slow disk", faster).Detail = latency
	}
}

func freeInodes(m *Member) string {
	return "Free inodes on the disk of " + m.place() + ": remove the files of other programs, and check with df -i."
}

// lowDisks makes one finding for all full disks.
func (j *judge) lowDisks() {
	const outlook = "Writes work while a majority has --min-free-bytes. No restart is needed."
	low, refusing := j.having((*Facts).LacksSpace), j.having(func(f *Facts) bool { return f.Disk.Low })
	kind := diskFull.worseIf(j.Serving && j.Leader != nil && j.newest().Disk.Low, Refusing)
	switch {
	case len(low) > 0:
		var next strings.Builder
		for _, m := range low {
			step := fmt.Sprintf("Free at least %s on the disk of %s.", bytesize.AtLeast(m.Facts.spaceToFree()), m.place())
			if m.Facts.Disk.LacksInodes {
				step = freeInodes(m)
			}
			next.WriteString(step + "\n")
		}
		j.findAtAll(low, kind, "is low on disk space", "are low on disk space", next.String()+outlook)
	case len(refusing) > 0:
		j.findAtAll(refusing, kind, "refuses writes for lack of disk space", "refuse writes for lack of disk space", "Free space on the disks of the group. "+outlook)
	}
}

// Short reports whether the group refuses growing writes for lack of memory, or soon will.
func (m *Memory) Short() bool {
	return m.Full || m.Limit > 0 && !m.Evicts && float64(m.Used) > NearlyFull*float64(m.Limit)
}

// memory compares the data of the group with its limit.
func (j *judge) memory(newest *Facts) {
	m := &newest.Memory
	raise := "restart the members one after the other with more --max-memory"
	if m.Cap != 0 && m.Cap < newest.capacity(m.Room) {
		raise = fmt.Sprintf("raise maxmemory with CONFIG SET, up to %d", newest.capacity(m.Room))
	}
	next := "Delete keys, or " + raise + ". diskvctl top shows what fills the memory." + newest.diskAdvice()
	manyScripts := m.Limit > 0 && m.Scripts > m.Limit/notableScripts
	whenFull := next + newest.spillHint()
	if manyScripts { // only the first finding gives the next step
		whenFull += " Scripts and functions take " + bytesize.Format(m.Scripts) + " of it: SCRIPT FLUSH and FUNCTION DELETE free that."
	}
	command := ""
	if newest.isFilledBy(j.LargestList) {
		whenFull, command = j.listAdvice(newest, raise)
	}
	switch {
	case m.Full:
		j.find(memoryFull, "the data of "+j.Name+" has reached its memory limit of "+bytesize.Format(m.Limit), whenFull).Command = command
	case m.Short():
		text := fmt.Sprintf("the data of %s uses %s of its memory limit of %s", j.Name, bytesize.Format(m.Used), bytesize.Format(m.Limit))
		j.find(memoryNearlyFull, text, whenFull).Command = command
	}
	if manyScripts {
		j.find(scriptsLarge, fmt.Sprintf("the scripts and functions of %s take %s of its memory limit of %s", j.Name, bytesize.Format(m.Scripts), bytesize.Format(m.Limit)),
			"Pass changing values as arguments, not in the source. SCRIPT FLUSH and FUNCTION DELETE free the memory.")
	}
	if m.RepliesStuck {
		j.find(repliesStuck, fmt.Sprintf("%s holds %s of replies that no proxy has acknowledged, so some writes through proxies wait", j.Name, bytesize.Format(m.HeldReplies)),
			"Look for a proxy that has died or is cut off. After a minute, its replies give way to writes that have waited for 10 s. A higher memory limit holds more.")
	}
	if m.PausedIndexes > 0 {
		j.find(indexesPaused, j.Name+" has paused the scan of "+count(m.PausedIndexes, "search index", "search indexes")+" at its memory limit, so searches there fail",
			next+" The scan then goes on by itself. FT.DROPINDEX gives an index up.")
	}
}

// memoryOf checks that the --max-memory of a member fits the data of its group.
func (j *judge) memoryOf(m *Member, newest *Facts) {
	data, level := &newest.Memory, release.Current
	own := m.Facts.Memory.Own
	room := sizing.Room(own, level)
	capacity := newest.capacity(room)
	known := !newest.Values.On || data.Used > capacity/2 // little data says nothing about its kind
	if m.Facts.Memory.OwnTooLow && !m.Facts.Shardmaster {
		j.findAt(m, maxMemoryLow, "may exceed its --max-memory of "+bytesize.Format(own)+" when it is full",
			fmt.Sprintf("Restart it with --max-memory %dMiB or more, so that the system does not kill it.", sizing.LeastHeld>>20))
	}
	fitting := j.having(func(f *Facts) bool { return sizing.Room(f.Memory.Own, level) > newest.resident() })
	switch {
	case own == 0:
	case m.Joining && own < data.Needed:
		j.findAt(m, memberTooSmall, "has too little memory to count", fmt.Sprintf("Restart it with --max-memory %d, or remove it.", data.Needed))
	case !m.counts() || !m.active():
	case capacity < data.Limit:
		j.findAt(m, memberTooSmall, "has too little memory for the data",
			fmt.Sprintf("Restart it with --max-memory %d or more, or let the group evict with CONFIG SET maxmemory %d.", sizing.Needed(newest.roomFor(data.Limit), level), capacity))
	case capacity < data.Used && len(fitting) > 0 && !data.Evicts:
		j.findAt(m, memberTooSmall.worseIf(data.Full, Refusing), "has too little memory for the data, so the group refuses writes", "Restart it with the --max-memory of the others.")
	case room == data.Room && data.Cap > capacity && known:
		j.findAt(m, memberLimitsData, fmt.Sprintf("limits the data to %d bytes, below maxmemory %d", capacity, data.Cap),
			fmt.Sprintf("Restart it with --max-memory %d, or lower maxmemory.", sizing.Needed(newest.roomFor(data.Cap), level)))
	}
}

func (j *judge) clients(m *Member) {
	c := &m.Facts.Clients
	if c.OverLimit {
		j.findAt(m, commandsOverLimit, fmt.Sprintf("has refused a command for its time or memory within the last %v minutes", OverrunMemory.Minutes()),
			"Its log names the command and the script. Raise command-time-limit or --max-memory, or split the work.")
	}
	switch {
	case c.Full: // it has its own finding
	case 0 < c.Fitting && c.Fitting < c.Max && float64(c.Connected) > NearlyFull*float64(c.Fitting):
		j.findAt(m, clientsNearLimit, fmt.Sprintf("uses %d of the %d connections that fit beside its data", c.Connected, c.Fitting),
			"Look for leaked connections with CLIENT LIST, or raise --max-memory.")
	case float64(c.Connected) > NearlyFull*float64(c.Max):
		j.findAt(m, clientsNearLimit, fmt.Sprintf("uses %d of %d connections", c.Connected, c.Max), "Look for leaked connections with CLIENT LIST, or raise --max-clients.")
	}
	if c.LackingFiles > 0 {
		j.findAt(m, fewOpenFiles, fmt.Sprintf("has a limit of open files that allows %d clients fewer than --max-clients", c.LackingFiles), "Raise it with ulimit -n or LimitNOFILE.")
	}
}

// certificates makes one finding for the members that share a certificate.
func (j *judge) certificates() {
	for m := range j.answering {
		c := m.Facts.Certificate
		holders := j.having(func(f *Facts) bool { return f.Certificate == c })
		if !c.Soon || holders[0] != m {
			continue
		}
		kind, verb, end := certificateExpires, "expires", time.Unix(c.Expires, 0)
		if !end.After(m.Facts.Now) {
			kind, verb = certificateExpired, "has expired"
		}
		what := fmt.Sprintf("a certificate in %s that %s on %s", c.Flag, verb, date(end))
		j.findAtAll(holders, kind, "has "+what, "have "+what, "Replace the file. No restart is needed. With an expired certificate, a member can make no new connections.")
	}
}

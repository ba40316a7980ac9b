package health

import (
	"fmt"
	"strings"

	"diskv/internal/bytesize"
	"diskv/internal/release"
	"diskv/internal/state/cold"
	"diskv/internal/state/top"
	"diskv/internal/sys/input"
)

// This file has the advice for a group that one list fills. diskvctl spill refuses for the same reasons that the advice names.

// LostCommands are those that a list refuses while its middle is on disk.
const LostCommands = "LREM, LINSERT, LSET, LPOS, SORT, COPY and DUMP"

const (
	// A list fills a group if it takes more than this share of the data in memory.
	fillingShare   = 4
	usualSpillSize = 8 << 20
)

// SpillBytes returns the list-spill-bytes for a group that has none. Any list that fills the group exceeds it.
func (f *Facts) SpillBytes() int64 {
	if f.Memory.Room == 0 {
		return usualSpillSize
	}
	return min(usualSpillSize, f.Memory.Room/(fillingShare+1))
}

// isFilledBy reports whether a list is the cause of a full memory. l may be nil.
func (f *Facts) isFilledBy(l *top.List) bool {
	return l != nil && l.Plain() > f.resident()/fillingShare
}

// GroupObstacle returns why no list of the group can move to disk, with the next step, or nothing.
func (f *Facts) GroupObstacle() string {
	m := &f.Memory
	switch {
	case f.Source.State != "":
		return "the group follows " + f.Source.Address + ", and so takes no writes: shorten the list there, or end the link first"
	case release.Lacks(f.Level, release.SealedLists):
		return fmt.Sprintf("the group has feature level %s, and needs %v: upgrade all members, and run diskvctl upgrade finish", f.Level, release.SealedLists)
	case f.Disk.Low:
		return "the group is low on disk space: free some, as diskvctl status describes"
	case m.Cap != 0 && float64(m.Used) > NearlyFull*float64(m.Cap):
		return fmt.Sprintf("maxmemory is %s, and counts a list on disk too: raise it, or remove it with CONFIG SET maxmemory 0", bytesize.Format(m.Cap))
	}
	return ""
}

// ListObstacle is [Facts.GroupObstacle] for one list.
func (f *Facts) ListObstacle(l *top.List) string {
	lacking := f.Disk.MinFree + l.Plain() - f.Disk.Free
	switch {
	case l.Sealed == 0 && l.Length > 0 && l.Bytes/l.Length > cold.MaxValue:
		return "elements above " + bytesize.Format(cold.MaxValue) + " always stay in memory: start the workers of the list, or raise --max-memory"
	case f.Disk.Free > 0 && lacking > 0:
		return "the disk has too little space for the list: free at least " + bytesize.AtLeast(lacking) + " at each member"
	}
	return ""
}

// spillHint returns a further sentence for an observer who knows of no list that fills the group.
func (f *Facts) spillHint() string {
	if f.Shardmaster || release.Lacks(f.Level, release.SealedLists) {
		return ""
	}
	return " If that is a list, see diskvctl spill --help."
}

// listAdvice returns the next step for a group that its largest list fills, and the command if that would work.
func (j *judge) listAdvice(newest *Facts, raise string) (next, command string) {
	l := j.LargestList
	next = fmt.Sprintf("The list %s takes %s of it. ", NameOfList(l), bytesize.Format(l.Plain()))
	if l.BullMQ {
		return next + "It belongs to BullMQ, which needs LREM and LPOS, and a list on disk refuses those. Start its workers, or " + raise + ".", ""
	}
	obstacle := newest.GroupObstacle()
	if obstacle == "" {
		obstacle = newest.ListObstacle(l)
	}
	if obstacle != "" {
		return next + "Start its workers, or " + raise + ". diskvctl spill could move it to disk, but " + obstacle + ".", ""
	}
	next += "Start its workers, or move it to disk. All long lists of the group then refuse " + LostCommands + ", and BullMQ needs LREM and LPOS. " +
		"The other remedy is CONFIG SET max-list-bytes, which refuses pushes to a list above that size, but frees no memory. " +
		"This sets values-on-disk and list-spill-bytes, and moves the list:"
	return next, j.ctl("spill %s", spillArguments(l))
}

// NameOfList names a list inside a sentence.
func NameOfList(l *top.List) string {
	name := `"` + top.Text(string(l.Key)) + `"`
	if l.DB != 0 {
		name += fmt.Sprint(" in database ", l.DB)
	}
	return name
}

// spillArguments names a list to diskvctl spill. Escapes work in every shell, and also for a zero byte, which no argument can have.
func spillArguments(l *top.List) string {
	var words []string
	if l.DB != 0 {
		words = append(words, "--db", fmt.Sprint(l.DB))
	}
	escaped := top.Escape(string(l.Key))
	if escaped != string(l.Key) {
		words = append(words, "--escaped")
	}
	if strings.HasPrefix(escaped, "-") {
		words = append(words, "--")
	}
	return strings.Join(append(words, input.ShellWord(escaped)), " ")
}

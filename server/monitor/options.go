package monitor

import (
	"fmt"
	"strings"
	"time"

	"diskv/internal/bytesize"
	"diskv/internal/state/groupopt"
	"diskv/server/node"
)

// compareOptions notes changes of the shared options. Only the log has the values, because they name the store of the archive.
func (j *journal) compareOptions(s *node.Status) {
	was, now := j.last.Shared, s.Shared
	for o := range groupopt.Count {
		if was != nil && now != nil && was.Values[o] != now.Values[o] {
			j.note(fmt.Sprint("option ", o, " ", now.EditedIn[o]), "The option %v has changed.", o)
		}
	}
}

// compareDataLimit notes a fall of the memory limit for the data.
func (j *journal) compareDataLimit(s *node.Status) {
	if s.MemoryRoom < j.last.MemoryRoom && !s.HeavyData {
		j.note("room", "A member with less memory has lowered the data limit to %s.", bytesize.Format(s.MemoryRoom)).Fault = true
	}
}

// NoteFiles records that the files of a member have changed its group. Each change is a phrase without
// private data, such as "changed maxmemory".
func (m *Metrics) NoteFiles(member int, changes []string) {
	j := &m.journal
	j.mu.Lock()
	defer j.mu.Unlock()
	j.now = time.Now()
	j.note(fmt.Sprint("files ", j.now.UnixNano()), "The files of member %d %s.", member, strings.Join(changes, ", "))
}

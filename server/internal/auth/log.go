package auth

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"diskv/internal/redis/acl"
	"diskv/internal/redis/resp"
	"diskv/kv"
)

// Log keeps the newest denied commands and logins of this member for ACL LOG.
type Log struct {
	most   *atomic.Int64                  // entries
	counts *[acl.NoLogin + 1]atomic.Int64 // by reason

	mu      sync.Mutex
	entries []*denialEntry // newest first
	nextID  int64
}

// denialEntry counts equal denials.
type denialEntry struct {
	acl.Denial
	context, user string

	id     int64
	count  int64
	first  time.Time
	at     time.Time // of the last one
	client string    // its line of CLIENT LIST
}

const (
	// A denial joins an equal one among the newest joinEntries, within joinTime.
	joinEntries = 10
	joinTime    = time.Minute
	// maxText bounds the names in an entry, in bytes.
	maxText = 1024
)

// NewLog returns an empty log with a limit of entries. It counts all denials by their reason.
func NewLog(most *atomic.Int64, counts *[acl.NoLogin + 1]atomic.Int64) *Log {
	return &Log{most: most, counts: counts}
}

// Add adds a denial in a context such as "toplevel". client is the line of CLIENT LIST.
func (l *Log) Add(d acl.Denial, context, user, client string) {
	l.add(denialEntry{Denial: d, context: context, user: user, client: client})
}

// AddScript adds a denial in a script. The log does not name its connection, but libraries
// expect all fields of one.
func (l *Log) AddScript(d kv.ScriptDenial) {
	const nobody = "id=0 addr= laddr= fd=-1 name= age=0 idle=0 flags=N db=0 sub=0 psub=0 ssub=0 multi=-1 " +
		"qbuf=0 qbuf-free=0 argv-mem=0 multi-mem=0 obl=0 oll=0 omem=0 tot-mem=0"
	l.add(denialEntry{Denial: d.Denial, context: "lua", user: d.User, client: nobody + " cmd=" + d.Script + " user=" + d.User})
}

func (l *Log) add(e denialEntry) {
	short := func(s string) string { return strings.Clone(s[:min(len(s), maxText)]) }
	e.Object, e.user, e.at, e.count = short(e.Object), short(e.user), time.Now(), 1
	l.counts[e.Reason].Add(1)
	e.User = nil // an edit replaces it
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := slices.IndexFunc(l.entries[:min(len(l.entries), joinEntries)], func(old *denialEntry) bool {
		return old.Denial == e.Denial && old.context == e.context && old.user == e.user && e.at.Sub(old.at) <= joinTime
	}); i >= 0 {
		old := l.entries[i]
		e.id = old.id
		e.first = old.first
		e.count = old.count + 1
		l.entries = slices.Delete(l.entries, i, i+1)
	} else {
		e.id, e.first = l.nextID, e.at
		l.nextID++
	}
	l.entries = slices.Insert(l.entries, 0, &e)
	l.entries = slices.Delete(l.entries, min(len(l.entries), int(l.most.Load())), len(l.entries))
}

// Reset drops all entries.
func (l *Log) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries = nil
}

// Newest returns the reply of ACL LOG count in RESP3.
func (l *Log) Newest(count int64) []byte {
	l.mu.Lock()
	entries := slices.Clone(l.entries[:min(max(count, 0), int64(len(l.entries)))])
	l.mu.Unlock()
	out := resp.AppendArray(nil, len(entries))
	for _, e := range entries {
		out = resp.AppendInt(resp.AppendStrings(resp.AppendMap(out, 10), "count"), e.count)
		out = resp.AppendStrings(out, "reason", e.Reason.String(), "context", e.context, "object", e.Object, "username", e.user, "age-seconds")
		out = resp.AppendDouble(out, float64(time.Since(e.at).Milliseconds())/1000)
		out = resp.AppendStrings(out, "client-info", e.client)
		out = resp.AppendInt(resp.AppendStrings(out, "entry-id"), e.id)
		out = resp.AppendInt(resp.AppendStrings(out, "timestamp-created"), e.first.UnixMilli())
		out = resp.AppendInt(resp.AppendStrings(out, "timestamp-last-updated"), e.at.UnixMilli())
	}
	return out
}

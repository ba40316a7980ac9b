// Package top has the answers to four questions on call: what fills the memory, which queue grows, who sends all this, and which key is hot.
//
// A member returns its [Report] as JSON from DISKV.TOP, and shows it on its status page. diskvctl top adds up those of all members. Each
// name in a report has passed [Text].
package top

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

const (
	// Command returns the report of a member.
	Command = "DISKV.TOP"
	// WithKeys is its option for the prefixes and the queues, which cost a scan.
	WithKeys = "KEYS"
	// OneList is its option, before a database and a key, that returns a [List] instead.
	OneList = "LIST"
)

// Report has the tables that its reader may see. Each has its largest row first.
type Report struct {
	Scan     *Scan     `json:"scan"` // nil: there are no prefixes and queues
	Prefixes []Prefix  `json:"prefixes"`
	Queues   []Queue   `json:"queues"`
	Programs []Program `json:"programs"`
	HotKeys  []HotKey  `json:"hot_keys"`
	// Needs has the ACL rules that the reader lacks, such as +scan.
	Needs []string `json:"needs"`
	// LargestList has the most bytes that count toward the data limit. It needs a scan, and a sum of reports has none.
	LargestList *List `json:"largest_list,omitempty"`
}

// Scan describes the pass over all keys that finds the prefixes and the queues.
type Scan struct {
	Age      *float64 `json:"age_seconds"` // since the last one has ended; nil: none has
	Progress *float64 `json:"progress"`    // of the present one, from 0 to 1; nil: none runs
}

// Prefix sums up the keys whose names differ only in their ids.
type Prefix struct {
	DB           int    `json:"db"`
	Name         string `json:"name"` // such as user:<id>:cart
	Keys         int64  `json:"keys"`
	Lasting      int64  `json:"keys_without_ttl"`
	Memory       int64  `json:"memory_bytes"`
	Disk         int64  `json:"disk_bytes"`
	Largest      string `json:"largest_key"`
	LargestBytes int64  `json:"largest_key_bytes"`
}

// Queue is a list, a sorted set or a stream.
type Queue struct {
	DB    int    `json:"db"`
	Name  string `json:"name"`
	Type  string `json:"type"`
	Bytes int64  `json:"bytes"`
	Disk  int64  `json:"disk_bytes"` // the part of Bytes that is on disk
	// Length is nil if the value has moved to disk before it was counted. For a stream with consumer groups, it is the largest lag of a group.
	Length  *int64   `json:"length"`
	Growth  *float64 `json:"growth_per_second"` // nil: unknown
	EmptyIn *float64 `json:"empty_in_seconds"`  // nil: it does not shrink
}

// List describes a list for diskvctl spill. Any other key has no length and no bytes.
type List struct {
	DB     int    `json:"db"`
	Key    []byte `json:"key"` // unlike a name, it is whole and has no escapes
	Length int64  `json:"length"`
	Bytes  int64  `json:"bytes"`
	Sealed int64  `json:"sealed_bytes"` // the part of Bytes that is on disk, or goes there with the next spill
	BullMQ bool   `json:"bullmq"`       // it belongs to a queue of BullMQ
}

// Plain returns the bytes that must stay in memory.
func (l *List) Plain() int64 { return l.Bytes - l.Sealed }

// Origin identifies the program at the other end of a connection.
type Origin struct {
	Host    string `json:"host"`
	User    string `json:"user"`
	Name    string `json:"name"`
	Library string `json:"library"`
}

// Program is the load from the connections of one origin, including closed ones.
type Program struct {
	Origin
	Connections int     `json:"connections"`
	Commands    float64 `json:"commands_per_second"`
	BytesIn     float64 `json:"bytes_in_per_second"`
	BytesOut    float64 `json:"bytes_out_per_second"`
}

// HotKey is a key that many commands name.
type HotKey struct {
	DB       int     `json:"db"`
	Name     string  `json:"name"`
	Commands float64 `json:"commands_per_second"`
}

// New returns a report without rows.
func New() *Report {
	return &Report{Prefixes: []Prefix{}, Queues: []Queue{}, Programs: []Program{}, HotKeys: []HotKey{}, Needs: []string{}}
}

// maxText bounds a name in a report, in bytes before its escapes.
const maxText = 120

// Text returns the beginning of a user's text with the escapes of Go, so that it is valid UTF-8, and controls no terminal.
func Text(text string) string {
	if len(text) > maxText {
		return Escape(text[:maxText]) + "…"
	}
	return Escape(text)
}

// Escape is [Text] for the whole text.
func Escape(text string) string {
	quoted := strconv.Quote(text)
	return quoted[1 : len(quoted)-1]
}

// Unescape is the inverse of [Escape].
func Unescape(escaped string) (string, error) { return strconv.Unquote(`"` + escaped + `"`) }

// Add adds the report of another member. Only one member of each group may have a scan.
func (r *Report) Add(other *Report) {
	r.addScan(other.Scan)
	r.Prefixes = merge(r.Prefixes, other.Prefixes, func(p *Prefix) any { return HotKey{DB: p.DB, Name: p.Name} }, (*Prefix).add)
	r.Queues = append(r.Queues, other.Queues...)
	r.Programs = merge(r.Programs, other.Programs, func(p *Program) any { return p.Origin }, (*Program).add)
	r.HotKeys = merge(r.HotKeys, other.HotKeys, func(k *HotKey) any { return HotKey{DB: k.DB, Name: k.Name} }, (*HotKey).add)
	for _, rule := range other.Needs {
		if !slices.Contains(r.Needs, rule) {
			r.Needs = append(r.Needs, rule)
		}
	}
	r.Sort()
}

// addScan keeps the oldest result and the least progress.
func (r *Report) addScan(other *Scan) {
	if other == nil {
		return
	}
	if r.Scan == nil {
		r.Scan = new(*other)
		return
	}
	s := r.Scan
	if other.Age == nil || s.Age != nil && *other.Age > *s.Age {
		s.Age = other.Age
	}
	if s.Progress == nil || other.Progress != nil && *other.Progress < *s.Progress {
		s.Progress = other.Progress
	}
}

// merge adds rows to those with the same identity, or appends them.
func merge[Row any](rows, more []Row, identity func(*Row) any, add func(sum, row *Row)) []Row {
	index := make(map[any]int, len(rows))
	for i := range rows {
		index[identity(&rows[i])] = i
	}
	for i := range more {
		if at, known := index[identity(&more[i])]; known {
			add(&rows[at], &more[i])
		} else {
			rows = append(rows, more[i])
		}
	}
	return rows
}

func (p *Prefix) add(q *Prefix) {
	p.Keys += q.Keys
	p.Lasting += q.Lasting
	p.Memory += q.Memory
	p.Disk += q.Disk
	if q.LargestBytes > p.LargestBytes {
		p.Largest = q.Largest
		p.LargestBytes = q.LargestBytes
	}
}

func (p *Program) add(q *Program) {
	p.Connections += q.Connections
	p.Commands += q.Commands
	p.BytesIn += q.BytesIn
	p.BytesOut += q.BytesOut
}

func (k *HotKey) add(other *HotKey) { k.Commands += other.Commands }

// Sort puts the largest row of each table first.
func (r *Report) Sort() {
	slices.SortFunc(r.Prefixes, func(a, b Prefix) int {
		return cmp.Or(cmp.Compare(b.Memory+b.Disk, a.Memory+a.Disk), strings.Compare(a.Name, b.Name), a.DB-b.DB)
	})
	slices.SortFunc(r.Queues, func(a, b Queue) int {
		return cmp.Or(cmp.Compare(b.rank(), a.rank()), strings.Compare(a.Name, b.Name), a.DB-b.DB)
	})
	slices.SortFunc(r.Programs, func(a, b Program) int {
		return cmp.Or(cmp.Compare(b.load(), a.load()), b.Connections-a.Connections, strings.Compare(a.Host, b.Host),
			strings.Compare(a.User, b.User), strings.Compare(a.Name, b.Name), strings.Compare(a.Library, b.Library))
	})
	slices.SortFunc(r.HotKeys, func(a, b HotKey) int {
		return cmp.Or(cmp.Compare(b.Commands, a.Commands), strings.Compare(a.Name, b.Name), a.DB-b.DB)
	})
}

// rank is the length that a queue will have in ten minutes, unless it shrinks. So a young queue that grows precedes an old leaderboard.
func (q *Queue) rank() float64 {
	const horizon, typicalElement = 600, 100
	switch {
	case q.Length == nil:
		return float64(q.Bytes) / typicalElement
	case q.Growth == nil:
		return float64(*q.Length)
	}
	return float64(*q.Length) + horizon*max(*q.Growth, 0)
}

// load counts commands and bytes together, so that neither kind of runaway hides behind the other.
func (p *Program) load() float64 {
	const bytesLikeACommand = 4 << 10
	return p.Commands + (p.BytesIn+p.BytesOut)/bytesLikeACommand
}

// Cut keeps the first rows of each table.
func (r *Report) Cut(rows int) {
	r.Prefixes = r.Prefixes[:min(len(r.Prefixes), rows)]
	r.Queues = r.Queues[:min(len(r.Queues), rows)]
	r.Programs = r.Programs[:min(len(r.Programs), rows)]
	r.HotKeys = r.HotKeys[:min(len(r.HotKeys), rows)]
}

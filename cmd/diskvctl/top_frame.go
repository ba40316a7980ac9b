package main

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"diskv/cmd/internal/cli"
	"diskv/internal/bytesize"
	"diskv/internal/state/top"
	"diskv/shard"
)

// topRows bounds each list of the text, and those of commands in JSON. jsonRows bounds the others.
const topRows, jsonRows = 10, 256

// topFrame describes one interval. It is the JSON output of top.
type topFrame struct {
	Time     time.Time     `json:"time"`
	Members  []topMember   `json:"members"`
	Commands []commandLoad `json:"commands"` // of all members; the most frequent first
	Slow     []slowCommand `json:"slow"`     // the newest first
	Next     string        `json:"next"`
	top.Report
}

type topMember struct {
	Group   shard.GroupID `json:"group"`
	Address string        `json:"address"`
	Role    string        `json:"role"`
	Load    *memberLoad   `json:"load"` // nil: unknown
	Lag     uint64        `json:"lag"`
	Clients uint64        `json:"clients"`
	Keys    int64         `json:"keys"`
	Memory  int64         `json:"memory_bytes"`
}

type memberLoad struct {
	Commands float64 `json:"commands_per_second"`
	Errors   float64 `json:"errors_per_second"`
	Sync     float64 `json:"sync_seconds"` // mean; 0: no syncs
	Cores    float64 `json:"cores"`
}

type commandLoad struct {
	Name      string  `json:"name"`
	PerSecond float64 `json:"per_second"`
	Mean      float64 `json:"mean_seconds"`
}

type slowCommand struct {
	Time    time.Time `json:"time"`
	Address string    `json:"address"` // of the member
	Seconds float64   `json:"seconds"`
	Stage   string    `json:"stage"`
	Args    []string  `json:"args"`
}

// since returns the frame between an earlier INFO of members and this reading.
func (r *topReading) since(before []member) *topFrame {
	f := &topFrame{Time: time.Now(), Commands: []commandLoad{}, Slow: append([]slowCommand{}, r.slow...), Next: r.status.Next}
	if r.tables != nil {
		f.Report = *r.tables
		f.Cut(jsonRows)
	}
	for _, g := range r.status.Groups {
		for i, m := range g.probed {
			row := topMember{
				Group: g.Group, Address: m.address, Role: g.Members[i].Role, Lag: g.Members[i].Lag,
				Clients: m.number("connected_clients"), Keys: m.keys(), Memory: int64(m.number("used_memory")),
			}
			var commands []commandLoad
			if at := slices.IndexFunc(before, func(b member) bool { return b.address == m.address }); at >= 0 {
				row.Load, commands = loadBetween(&before[at], &m)
			}
			if g.Standing != "shardmasters" {
				f.addCommands(commands)
			}
			f.Members = append(f.Members, row)
		}
	}
	slices.SortFunc(f.Commands, func(a, b commandLoad) int {
		return cmp.Or(cmp.Compare(b.PerSecond, a.PerSecond), cmp.Compare(a.Name, b.Name))
	})
	slices.SortStableFunc(f.Slow, func(a, b slowCommand) int { return cmp.Or(b.Time.Compare(a.Time), cmp.Compare(b.Seconds, a.Seconds)) })
	f.Commands, f.Slow = f.Commands[:min(len(f.Commands), topRows)], f.Slow[:min(len(f.Slow), topRows)]
	return f
}

func (f *topFrame) addCommands(commands []commandLoad) {
	for _, c := range commands {
		i := slices.IndexFunc(f.Commands, func(other commandLoad) bool { return other.Name == c.Name })
		if i < 0 {
			f.Commands = append(f.Commands, c)
			continue
		}
		sum := &f.Commands[i]
		sum.PerSecond += c.PerSecond
		sum.Mean += (c.Mean - sum.Mean) * c.PerSecond / sum.PerSecond
	}
}

// keys counts the keys in all databases.
func (m *member) keys() (sum int64) {
	for field := range m.info {
		if strings.HasPrefix(field, "db") {
			n, _ := strconv.ParseInt(m.attribute(field, "keys"), 10, 64)
			sum += n
		}
	}
	return sum
}

// topOverhead lists the commands that top itself, the status page and idle members send.
var topOverhead = []string{"info", "diskv.slowlog", "diskv.report", "diskv.routes", "diskv.settled", "diskv.top"}

// loadBetween returns the load of a member between two readings, and the commands that no other
// member counts. The load is unknown after a restart, and if a reading lacks these counts.
func loadBetween(before, now *member) (*memberLoad, []commandLoad) {
	grown := func(field string) float64 { return growth(before.info[field], now.info[field]) }
	seconds := grown("server_time_usec") / 1e6
	if seconds == 0 || before.info["boot"] != now.info["boot"] || before.info["cmdstat_info"] == "" || now.info["cmdstat_info"] == "" {
		return nil, nil
	}
	// Groups poll for the next config, and NOTYET is the usual reply.
	polls := growth(before.attribute("errorstat_NOTYET", "count"), now.attribute("errorstat_NOTYET", "count"))
	load := &memberLoad{
		Errors: max(grown("total_error_replies")-polls, 0) / seconds,
		Sync:   grown("wal_sync_usec") / 1e6 / max(grown("wal_syncs"), 1),
		Cores:  (grown("used_cpu_sys") + grown("used_cpu_user")) / seconds,
	}
	var commands []commandLoad
	for field := range now.info {
		name, ok := strings.CutPrefix(field, "cmdstat_")
		if !ok || slices.Contains(topOverhead, name) {
			continue
		}
		if calls := growth(before.attribute(field, "calls"), now.attribute(field, "calls")); calls > 0 {
			took := growth(before.attribute(field, "usec"), now.attribute(field, "usec")) / 1e6
			if own := calls - growth(before.attribute(field, "forwarded_calls"), now.attribute(field, "forwarded_calls")); own > 0 {
				commands = append(commands, commandLoad{Name: name, PerSecond: own / seconds, Mean: took / calls})
			}
			load.Commands += calls / seconds
		}
	}
	return load, commands
}

// growth returns the increase of a counter. A missing counter is 0, and a reset is no increase.
func growth(before, now string) float64 {
	from, _ := strconv.ParseFloat(before, 64)
	to, _ := strconv.ParseFloat(now, 64)
	return max(to-from, 0)
}

// lines returns the frame as text. The other tables share the lines that the members leave.
func (f *topFrame) lines(height int) []string {
	out := []string{f.Time.Format(time.TimeOnly) + "  next: " + strings.ReplaceAll(f.Next, "\n", "; ")}
	out = append(out, reportNotes(&f.Report)...)
	members := tableOf(f.Members, (*topMember).row, "GROUP", "ADDRESS", "ROLE", "CMD/S", "ERR/S", "FSYNC", "CPU", "LAG", "CONNS", "KEYS", "MEMORY")
	out = members.appendLines(out, len(members.rows))
	tables := append([]topTable{
		tableOf(f.Commands, (*commandLoad).row, "COMMAND", "CMD/S", "MEAN"),
		tableOf(f.Slow, func(c *slowCommand) []string { return c.row(f.Time) }, "AGO", "ADDRESS", "TOOK", "STAGE", "SLOW COMMAND"),
	}, reportTables(&f.Report)...)
	for i, rows := range shareLines(tables, height-len(out)) {
		out = tables[i].appendLines(out, rows)
	}
	return out
}

// shareLines returns the number of rows for each table. They take turns, and a first row also needs an empty line and a heading.
func shareLines(tables []topTable, lines int) []int {
	const headLines = 2
	rows := make([]int, len(tables))
	for turn := range topRows {
		cost := 1
		if turn == 0 {
			cost += headLines
		}
		for i, t := range tables {
			if rows[i] == turn && turn < len(t.rows) && cost <= lines {
				rows[i]++
				lines -= cost
			}
		}
	}
	return rows
}

// appendLines appends an empty line, the heading and the first rows, unless there are none.
func (t topTable) appendLines(out []string, rows int) []string {
	if rows == 0 {
		return out
	}
	var text strings.Builder
	_ = cli.Table(&text, t.head, t.rows[:rows]) // a Builder never fails
	return append(out, strings.Split("\n"+strings.TrimSuffix(text.String(), "\n"), "\n")...)
}

func (c *commandLoad) row() []string { return []string{c.Name, rate(c.PerSecond), latency(c.Mean)} }

func (m *topMember) row() []string {
	load, state := []string{"-", "-", "-", "-"}, []string{"-", "-", "-", "-"}
	if l := m.Load; l != nil {
		load = []string{rate(l.Commands), rate(l.Errors), latency(l.Sync), fmt.Sprintf("%.0f%%", 100*l.Cores)}
	}
	if !slices.Contains([]string{"unreachable", "recovering", "new", "joining"}, m.Role) {
		state = []string{fmt.Sprint(m.Lag), fmt.Sprint(m.Clients), fmt.Sprint(m.Keys), bytesize.Format(m.Memory)}
	}
	return slices.Concat([]string{fmt.Sprint(m.Group), m.Address, roleInWords(m.Role)}, load, state)
}

func (c *slowCommand) row(now time.Time) []string {
	const most = 80
	text := strconv.QuoteToASCII(strings.Join(c.Args, " ")) // a value must not control the terminal
	text = text[1 : len(text)-1]
	if len(text) > most {
		text = text[:most] + "..."
	}
	return []string{max(now.Sub(c.Time), 0).Truncate(time.Second).String(), c.Address, latency(c.Seconds), c.Stage, text}
}

package monitor

import (
	"cmp"
	"net"
	"slices"
	"strings"
)

// Clients is the part of the server that knows users and connections.
type Clients interface {
	// Admits reports whether a user at a remote address may run a command.
	Admits(remote net.Addr, user, password, command string) bool
	// Trusts reports whether a user needs a password, has this one, and may run a command.
	Trusts(user, password string, command ...string) bool
	// Connections yields each connection, except those of members.
	Connections(yield func(Origin, Usage) bool)
}

// Origin identifies the program at the other end of a connection.
type Origin struct {
	Host    string `json:"host"`
	User    string `json:"user"`
	Name    string `json:"name"`
	Library string `json:"library"`
}

// Usage counts connections.
type Usage struct {
	Connections int   `json:"connections"`
	Blocked     int   `json:"blocked"`
	Subscribed  int   `json:"subscribed"`
	UnsentBytes int64 `json:"unsent_bytes"`
}

func (u Usage) plus(v Usage) Usage {
	return Usage{u.Connections + v.Connections, u.Blocked + v.Blocked, u.Subscribed + v.Subscribed, u.UnsentBytes + v.UnsentBytes}
}

// program holds the connections of one origin.
type program struct {
	Origin
	Usage
}

const (
	// maxRows bounds each list of slow commands, programs or command counts.
	maxRows = 12
	// maxText bounds each text of a client, in bytes.
	maxText = 120
)

// shorten cuts a text of a client. The result does not keep a long text in memory.
func shorten(text string) string {
	if len(text) <= maxText {
		return text
	}
	return text[:maxText] + "…"
}

func firstRows[T any](rows []T) []T { return append([]T{}, rows[:min(len(rows), maxRows)]...) }

// largest returns the programs with the most connections.
func largest(all map[Origin]Usage) []program {
	var out []program
	for origin, usage := range all {
		out = append(out, program{origin, usage})
	}
	slices.SortFunc(out, func(a, b program) int {
		return cmp.Or(cmp.Compare(b.Connections, a.Connections), strings.Compare(a.Host, b.Host),
			strings.Compare(a.User, b.User), strings.Compare(a.Name, b.Name), strings.Compare(a.Library, b.Library))
	})
	return firstRows(out)
}

// addClients describes the clients of this member.
func (r *memberReport) addClients(clients Clients) {
	all := make(map[Origin]Usage)
	for o, usage := range clients.Connections {
		o.User, o.Name, o.Library = shorten(o.User), shorten(o.Name), shorten(o.Library)
		all[o], r.Usage = all[o].plus(usage), r.Usage.plus(usage)
	}
	r.Programs = largest(all)
}

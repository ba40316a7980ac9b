// Package clientlist has the lines of CLIENT LIST, and the filters of CLIENT LIST and CLIENT KILL. It sees a
// connection as an [Info], so a filter and the line that it admits describe the same moment.
package clientlist

import (
	"cmp"
	"fmt"
	"net"
	"time"

	"diskv/internal/redis/resp"
)

// Info describes a connection at one moment.
type Info struct {
	ID              uint64
	Addr, LocalAddr string
	FD              int
	Unix            bool
	Age, Idle       time.Duration

	Name, LibName, LibVersion, User string
	DB                              uint8
	Protocol                        int
	LastCommand                     string // empty: none, or an unknown one

	Monitor, Replica, ReadOnly, Blocked, NoEvict, NoTouch bool
	Redirects                                             bool // CLIENT CAPA REDIRECT
	Tracking, Broadcast                                   bool
	TrackingTarget                                        int64 // 0: the client itself; -1 without tracking

	Channels, Patterns, ShardChannels int64
	Queued                            int // commands since MULTI; -1 without a transaction
	Watched                           int

	// Memory in bytes: of a command that has arrived in part, of the transaction, and of unsent replies.
	PartialBytes, QueuedBytes, UnsentBytes int64
	NameBytes                              int64 // of the watched keys and the subscriptions
	BytesIn, BytesOut, Commands            int64
}

// String returns the line of CLIENT LIST, without the line break. Libraries expect every field of Redis, so
// the sizes of buffers that diskv lacks are 0.
func (i *Info) String() string {
	return fmt.Sprintf("id=%d addr=%s laddr=%s fd=%d name=%s age=%d idle=%d flags=%s capa=%s db=%d sub=%d psub=%d ssub=%d multi=%d watch=%d",
		i.ID, i.Addr, i.LocalAddr, i.FD, i.Name, i.Age/time.Second, i.Idle/time.Second, i.flags(), i.capabilities(), i.DB,
		i.Channels, i.Patterns, i.ShardChannels, i.Queued, i.Watched) +
		fmt.Sprintf(" qbuf=%d qbuf-free=%d argv-mem=0 multi-mem=%d rbs=0 rbp=0 obl=0 oll=0 omem=%d tot-mem=%d",
			i.PartialBytes, max(resp.DefaultBuffer-i.PartialBytes, 0), i.QueuedBytes, i.UnsentBytes,
			max(resp.DefaultBuffer, i.PartialBytes)+i.QueuedBytes+i.UnsentBytes+i.NameBytes) +
		fmt.Sprintf(" events=r cmd=%s user=%s redir=%d resp=%d lib-name=%s lib-ver=%s tot-net-in=%d tot-net-out=%d tot-cmds=%d",
			cmp.Or(i.LastCommand, "NULL"), i.User, i.TrackingTarget, i.Protocol, i.LibName, i.LibVersion, i.BytesIn, i.BytesOut, i.Commands)
}

func (i *Info) subscribed() bool { return i.Channels+i.Patterns+i.ShardChannels > 0 }

// flags returns the letters of the field flags.
func (i *Info) flags() (letters string) {
	for _, f := range []struct {
		on     bool
		letter string
	}{
		{i.Monitor, "O"}, {i.Replica, "S"}, {i.subscribed(), "P"}, {i.Unix, "U"}, {i.ReadOnly, "r"}, {i.Queued >= 0, "x"},
		{i.Blocked, "b"}, {i.Tracking, "t"}, {i.Broadcast, "B"}, {i.NoEvict, "e"}, {i.NoTouch, "T"},
	} {
		if f.on {
			letters += f.letter
		}
	}
	return cmp.Or(letters, "N")
}

// capabilities returns the letters of the field capa.
func (i *Info) capabilities() string {
	if i.Redirects {
		return "r"
	}
	return ""
}

// kind returns the TYPE of the connection.
func (i *Info) kind() string {
	switch {
	case i.Replica:
		return "replica"
	case i.subscribed():
		return "pubsub"
	}
	return "normal"
}

// ip returns the address of the client without its port, or "" for a unix socket.
func (i *Info) ip() string {
	if i.Unix {
		return ""
	}
	host, _, _ := net.SplitHostPort(i.Addr)
	return host
}

package migrate

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"diskv/cmd/diskvctl/internal/preflight"
	"diskv/internal/redis/relay"
	"diskv/internal/redis/resp"
)

// Client describes the connections to Redis that have the same origin.
type Client struct {
	Host        string `json:"host"`
	User        string `json:"user"`
	Name        string `json:"name,omitempty"`
	Library     string `json:"library,omitempty"`
	Connections int    `json:"connections"`
}

func (c Client) String() string {
	text := fmt.Sprintf("%s, user %s", c.Host, c.User)
	if c.Name != "" {
		text += ", name " + c.Name
	}
	if c.Library != "" {
		text += ", " + c.Library
	}
	if c.Connections > 1 {
		text += fmt.Sprintf(" (%d connections)", c.Connections)
	}
	return text
}

// clientList is the reply to CLIENT LIST, without replicas, Sentinels, members and the tool itself.
type clientList struct {
	direct, proxied map[string]Client // by id
	unread          map[string]Client // those of both kinds for which Redis holds replies
}

func (s *server) clients() (all clientList, _ error) {
	replies, err := s.pipe([]string{"CLIENT", "ID"}, []string{"CLIENT", "LIST"})
	if err != nil {
		return all, err
	}
	return parseClients(string(replies[1].Str), strconv.FormatInt(replies[0].Int, 10)), nil
}

func parseClients(text, own string) clientList {
	all := clientList{direct: map[string]Client{}, proxied: map[string]Client{}, unread: map[string]Client{}}
	var listed []string
	for line := range strings.Lines(text) {
		f := map[string]string{}
		for word := range strings.FieldsSeq(line) {
			name, value, _ := strings.Cut(word, "=")
			f[name] = value
		}
		ids, isRoster := relay.ParseRoster(f["name"])
		listed = append(listed, ids...)
		if isRoster || f["id"] == own || strings.ContainsAny(f["flags"], "SM") || isServer(f["name"]) {
			continue
		}
		host, _, _ := net.SplitHostPort(f["addr"])
		all.direct[f["id"]] = Client{Host: host, User: f["user"], Name: f["name"], Library: f["lib-name"]}
		if info(f).number("obl")+info(f).number("oll") > 0 && !strings.ContainsAny(f["flags"], "PO") {
			all.unread[f["id"]] = all.direct[f["id"]]
		}
	}
	for _, id := range listed {
		if c, open := all.direct[id]; open {
			all.proxied[id] = c
			delete(all.direct, id)
		}
	}
	return all
}

// isServer reports whether a client has the name of a member, or of a link of Sentinel, such as sentinel-1f2e3d4c-cmd.
func isServer(name string) bool {
	isSentinel := strings.HasPrefix(name, "sentinel-") && (strings.HasSuffix(name, "-cmd") || strings.HasSuffix(name, "-pubsub"))
	return isSentinel || name == relay.MemberName
}

// describeClients adds the clients of the source to a status. A proxy lists a new connection only after a moment, so a connection
// counts as direct if it is so at two looks. Redis may be gone or refuse CLIENT LIST, which other parts of the status report.
func (m *Move) describeClients(ctx context.Context, s *Status) {
	source, err := m.out.dial(ctx, m.group.Source, m.group.notes.Login)
	if err != nil {
		return
	}
	defer source.close()
	first, _ := source.clients()
	last := first
	if len(first.direct) > 0 {
		_ = m.out.sleep(ctx, 3*relay.RosterInterval)
		last, _ = source.clients()
	}
	counts := map[Client]int{}
	for id, c := range last.direct {
		if _, before := first.direct[id]; before {
			counts[c]++
		}
	}
	for c, n := range counts {
		c.Connections = n
		s.Direct = append(s.Direct, c)
	}
	slices.SortFunc(s.Direct, func(a, b Client) int { return cmp.Compare(a.String(), b.String()) })
	s.Proxied = len(last.proxied)
}

// requireLogins refuses a switch that would lock out the clients of a proxy, which keep their logins.
func (m *Move) requireLogins(ctx context.Context, old *server) error {
	all, _ := old.clients() // without the right to CLIENT LIST, migrate check has to suffice
	var users []string
	for _, c := range all.proxied {
		users = append(users, c.User)
	}
	if len(users) == 0 {
		return nil
	}
	askGroup := func(words ...string) (resp.Value, error) { return m.group.ask(ctx, words...) }
	if findings := preflight.LockedOut(old.ask, askGroup, users); len(findings) > 0 {
		return fmt.Errorf("%s, and applications use that login through a proxy: %s", findings[0].Text, findings[0].Remedy)
	}
	return nil
}

// awaitReplies waits until Redis has sent the replies to the writes before its pause. CLIENT KILL would drop them, and a library
// would then send those writes again. Reads go on, so it is enough that each client has been without replies once.
func (m *Move) awaitReplies(ctx context.Context, old *server) error {
	var unread map[string]Client
	sent, err := m.out.poll(ctx, lastWrites, func() (bool, error) {
		now, _ := old.clients() // without the right to CLIENT LIST, nothing is known
		if unread == nil {
			unread = now.unread
		}
		maps.DeleteFunc(unread, func(id string, c Client) bool { return now.unread[id] != c })
		return len(unread) == 0, nil
	})
	if sent || err != nil {
		return err
	}
	id := slices.Min(slices.Collect(maps.Keys(unread)))
	return fmt.Errorf("the client %s (%v) has not read its replies within %v, and would lose them: repeat the command, or send %s CLIENT KILL ID %s",
		id, unread[id], lastWrites, old.address, id)
}

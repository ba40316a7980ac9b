package sim

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"time"

	"diskv/internal/redis/backlog"
	"diskv/internal/redis/indexdef"
	"diskv/internal/redis/ingest"
	"diskv/internal/redis/rdb"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/internal/state/feedqueue"
	"diskv/kv"
	"diskv/replica"
)

// subscriber is a replica of a group's feed, which asks another member each time. It must always
// have the data that its member has at the same position.
type subscriber struct {
	w        *group
	dice     dice
	position backlog.Position
	source   *node     // the last member
	store    *kv.Store // its clock stands still, so it expires nothing by itself
	db       uint8

	published int             // the number of messages
	heard     map[string]bool // the messages since the last full copy
}

// startFeed gives some groups a subscriber until the faults stop.
func (w *group) startFeed() {
	s := &subscriber{w: w, dice: w.newDice(40)}
	if w.light || !s.dice.chance(0.25) {
		return
	}
	w.sometimes(s.dice, time.Second, s.renew)
	w.sometimes(s.dice, 300*time.Millisecond, s.poll)
	w.sometimes(s.dice, time.Second, s.publish)
}

// renewsFeed reports whether a command keeps the feed on.
func renewsFeed(command []byte) bool { return bytes.Contains(command, []byte("DISKV.FEED")) }

func (s *subscriber) renew() {
	if n := s.w.leader(); n != nil && n.rep.Level() >= release.Second {
		cmd := kv.Command{User: kv.Member, Args: words("DISKV.FEED", strconv.FormatUint(s.dice.Uint64(), 16))}
		n.put(func(r *replica.Replica) { r.Propose(nil, cmd.Append(nil)) })
	}
}

// feedsMessages reports whether a command adds plain messages to the feed.
func feedsMessages(command []byte) bool { return bytes.Contains(command, []byte(feedqueue.Command)) }

// publish has a random member propose some plain messages, as one does that takes itself for the leader.
// The feed must have each one at most once.
func (s *subscriber) publish() {
	s.w.nodes[s.dice.IntN(len(s.w.nodes))].put(func(r *replica.Replica) {
		if r.Level() < release.ReplicatedMessages {
			return
		}
		var q feedqueue.Queue
		for range 1 + s.dice.IntN(3) {
			s.published++
			q.Add(s.dice.chance(0.5), []byte("news"), []byte(strconv.Itoa(s.published)))
		}
		cmd := kv.Command{User: kv.Member, Args: q.Take()[0].Args}
		r.Propose(nil, cmd.Append(nil))
	})
}

func (s *subscriber) hear(message string) {
	if s.heard[message] {
		s.w.fail("the feed has the message %s twice", message)
	}
	s.heard[message] = true
	s.w.mark("plain message in the feed")
}

// poll continues at a random member, or takes a full copy from it.
func (s *subscriber) poll() {
	n := s.w.nodes[s.dice.IntN(len(s.w.nodes))]
	if !n.runs() || n.rep.Paused() || n.machine().store.Feed() == nil {
		return
	}
	from := n.machine().store
	end := from.Feed().End()
	cursor, continues := from.Feed().Seek(s.position)
	switch {
	case continues:
		s.store.RaiseLevel(max(from.Level(), s.store.Level()))
		if n != s.source {
			s.w.mark("feed continued at another member")
		}
		s.execute(readTo(&cursor, end.Offset))
	case end.ID == s.position.ID && end.Offset < s.position.Offset:
		return // diskvd waits until the member has caught up
	default:
		s.w.mark("full copy for the feed")
		s.store = kv.New()
		s.heard = map[string]bool{}
		s.store.RaiseLevel(from.Level())
		if err := ingest.Read(rdbOf(from), ingest.Options{}, s); err != nil {
			s.w.fail("the copy of member %d: %v", n.id, err)
		}
	}
	s.position, s.source = end, n
	if want, got := valuesOf(from), valuesOf(s.store); !maps.Equal(want, got) {
		s.w.fail("at offset %d the replica of the feed has %.300q, but member %d has %.300q", end.Offset, got, n.id, want)
	}
}

func readTo(c *backlog.Cursor, end int64) (b []byte) {
	for c.Offset() < end {
		b = append(b, c.Next(end)...)
	}
	return b
}

func (s *subscriber) execute(feed []byte) {
	for r := resp.NewCommandReader(bytes.NewReader(feed), resp.Options{}); ; {
		args, err := r.ReadCommand()
		switch args = indexdef.FromStream(args); {
		case errors.Is(err, io.EOF):
			return
		case err != nil:
		case string(args[0]) == "SELECT":
			s.db = uint8(must(strconv.Atoi(string(args[1]))))
		case string(args[0]) == feedqueue.Publish, string(args[0]) == feedqueue.ShardPublish:
			s.hear(string(args[2]))
		case !slices.Contains([]string{"MULTI", "EXEC", "PING"}, string(args[0])):
			err = s.Command(int(s.db), args)
		}
		if err != nil {
			s.w.fail("the feed after offset %d: %v", s.position.Offset, err)
		}
	}
}

// Command implements ingest.Receiver.
func (s *subscriber) Command(db int, args [][]byte) error {
	s.store.Begin(s.store.Slot()+1, 1)
	if reply := s.store.Apply(nil, (&kv.Command{DB: uint8(db), Args: args}).Append(nil)); isError(reply) {
		return fmt.Errorf("%.40q: %s", args, reply)
	}
	return nil
}

// Aux implements ingest.Receiver.
func (s *subscriber) Aux(_, _ []byte) error { return nil }

// Note implements ingest.Receiver.
func (s *subscriber) Note(n ingest.Note) error { return fmt.Errorf("%v", n) }

func rdbOf(s *kv.Store) *bufio.Reader {
	var file bytes.Buffer
	must(must(s.Image().RDB(kv.RDBOptions{})).WriteTo(&file))
	return bufio.NewReader(&file)
}

// valuesOf describes the keys and the indexes of a store. It leaves out dates, which move with the leader's clock.
func valuesOf(s *kv.Store) map[string]string {
	values := map[string]string{}
	must(0, rdb.ReadFile(rdbOf(s), func(r *rdb.Record) error {
		if r.Type == rdb.RecordAux && string(r.Key) == indexdef.AuxField {
			values[indexdef.AuxField] += string(r.Text)
		}
		if r.Type != rdb.RecordValue {
			return nil
		}
		key := fmt.Sprintf("%d %s %v", r.DB, r.Key, r.Expiry != 0)
		if r.Value.Kind == rdb.KindSet { // a small one is one record, and its order depends on the level of the store
			slices.SortFunc(r.Value.Strings, bytes.Compare)
		}
		values[key] += string(bytes.Join(r.Value.Strings, []byte(" ")))
		if r.Value.Module != nil {
			values[key] += string(r.Value.Encode())
		}
		if r.Value.Stream != nil {
			values[key] += fmt.Sprint(r.Value.Stream.Entries)
		}
		return nil
	}))
	return values
}

// mixFeed adds the feed of the slot to the history, so that all members must have the same bytes.
func (m *machine) mixFeed() {
	b := m.store.Feed()
	if b == nil {
		return
	}
	if m.fed.ID != b.End().ID {
		m.fed = backlog.Position{ID: b.End().ID}
		if move := m.store.Switchover(); move.Heir == m.fed.ID {
			m.fed.Offset = move.Fork.Offset
		}
	}
	cursor, kept := b.Seek(m.fed)
	if !kept {
		m.node.w.fail("member %d lacks its feed from offset %d on", m.node.id, m.fed.Offset)
	}
	m.fed = b.End()
	m.mix(hash(readTo(&cursor, m.fed.Offset)))
}

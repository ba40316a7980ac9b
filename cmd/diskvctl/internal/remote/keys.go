package remote

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"

	"diskv/internal/redis/rdb"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/shard"
)

// A pipeline grows while its replies are small, because Redis keeps all of them in memory. Its
// commands fit into the buffers of a socket, so neither side waits for the other.
const (
	minWindow, maxWindow = 4, 512
	windowReplies        = 2 << 20
	windowCommands       = 64 << 10
)

// partBytes is the size at which [Server.fetchList] aims its parts. An import makes one command of each.
const partBytes = 256 << 10

// Scan passes the keys of a database to visit, in batches. A key that exists during the whole
// scan comes at least once. visit may use the server.
func (s *Server) Scan(db int, visit func(keys [][]byte) error) error {
	for _, n := range s.nodes {
		for attempt, again := 1, true; again; attempt++ {
			if attempt > emptyScans {
				return s.failure(n, fmt.Errorf("the server counts keys in database %d, but SCAN returns none: give the address of the server "+
					"itself instead of a proxy, or use its dump.rdb", db))
			}
			found, err := s.scanNode(n, db, visit)
			again = false
			if err == nil && !found {
				again, err = s.hidesKeys(n, db)
			}
			if err != nil {
				return err
			}
		}
	}
	return s.checkSlots()
}

func (s *Server) scanNode(n *node, db int, visit func(keys [][]byte) error) (found bool, _ error) {
	for cursor, run := "0", ""; ; {
		var keys [][]byte
		err := s.retry(n, db, func(c *conn) error {
			if run != n.run {
				cursor, run = "0", n.run
			}
			c.queue([]byte("SCAN"), []byte(cursor), []byte("COUNT"), []byte("1000"))
			if err := c.flush(); err != nil {
				return err
			}
			v, err := c.receive()
			if err != nil {
				return err
			}
			if len(v.Elems) != 2 {
				return errors.New("malformed reply to SCAN")
			}
			cursor = string(v.Elems[0].Str)
			for _, key := range v.Elems[1].Elems {
				keys = append(keys, key.Str)
			}
			return nil
		})
		if lacksDatabase(err) && s.counts[db].keys == 0 {
			return found, nil
		}
		if err == nil && len(keys) > 0 {
			found, err = true, visit(keys)
		}
		if err != nil || cursor == "0" {
			return found, err
		}
	}
}

// lacksDatabase recognises the refusals of SELECT. Such a database has no keys.
func lacksDatabase(err error) bool {
	return verdict.CodeOf(err) == "ERR" &&
		(strings.Contains(err.Error(), "DB index") || strings.Contains(err.Error(), "SELECT is not allowed"))
}

// pipeline asks the owners of keys about each of them. send queues the commands for a key.
// receive reads their replies and returns their size. After a failure it runs again for that key.
func (s *Server) pipeline(db int, keys [][]byte, send func(c *conn, key []byte), receive func(c *conn, i int) (int64, error)) error {
	owned := map[*node][]int{}
	for i, key := range keys {
		n := s.nodes[0]
		if s.owner != nil {
			n = s.owner[shard.Of(key)]
		}
		owned[n] = append(owned[n], i)
	}
	for n, waiting := range owned {
		window := func(c *conn) error {
			sent, total := 0, int64(0)
			for ; sent < min(len(waiting), s.window) && len(c.out) < windowCommands; sent++ {
				send(c, keys[waiting[sent]])
			}
			if err := c.flush(); err != nil {
				return err
			}
			for range sent {
				size, err := receive(c, waiting[0])
				if err != nil {
					return err
				}
				waiting, total = waiting[1:], total+size
			}
			s.window = min(max(int(int64(sent)*windowReplies/(total+1)), minWindow), 2*s.window, maxWindow)
			return nil
		}
		for len(waiting) > 0 {
			err := s.retry(n, db, window)
			switch code := verdict.CodeOf(err); {
			case lacksDatabase(err) && s.counts[db].keys == 0:
				return nil
			case code == "ASK" || code == verdict.Moved:
				return fmt.Errorf("%w: %w", err, errMigrating)
			case err != nil:
				return err
			}
		}
	}
	return nil
}

var wordExists, wordDump, wordDate, wordTTL = []byte("EXISTS"), []byte("DUMP"), []byte("PEXPIRETIME"), []byte("PTTL")

// Exist reports for each key whether it exists.
func (s *Server) Exist(db int, keys [][]byte) ([]bool, error) {
	found := make([]bool, len(keys))
	word, absent := wordExists, int64(0)
	if db != 0 && !s.clocked { // diskv would count EXISTS there against cluster create
		word, absent = wordDate, -2
	}
	send := func(c *conn, key []byte) { c.queue(word, key) }
	return found, s.pipeline(db, keys, send, func(c *conn, i int) (int64, error) {
		v, err := c.receive()
		found[i] = err == nil && v.Int != absent
		return 0, err
	})
}

// Fetch passes the records of the keys that exist to visit, with their indexes, in any order of
// the keys. After a lost connection an unfinished key begins again with its first part.
func (s *Server) Fetch(db int, keys [][]byte, visit func(i int, r *rdb.Record) error) error {
	date := wordDate
	if s.clocked {
		date = wordTTL
	}
	send := func(c *conn, key []byte) {
		c.queue(date, key)
		c.queue(wordDump, key)
	}
	sealed := map[int]rdb.Record{}
	err := s.pipeline(db, keys, send, func(c *conn, i int) (int64, error) {
		expiry, err := c.receive()
		if err != nil {
			return 0, err
		}
		key := rdb.Record{DB: db, Key: keys[i], Expiry: max(expiry.Int, 0)}
		if s.clocked && expiry.Int >= 0 {
			now := time.Now().UnixMilli() // ahead of the server's answer, so the largest date would overflow
			key.Expiry = now + min(key.Expiry, math.MaxInt64-now)
		}
		payload, err := c.openBulk()
		if errors.Is(err, errSealed) {
			sealed[i] = key
			return 0, nil
		}
		if err != nil {
			return 0, err
		}
		const absent = -2
		if payload.size >= 0 && expiry.Int != absent {
			err = rdb.ReadPayload(payload, payload.size, key, func(r *rdb.Record) error {
				if err := visit(i, r); err != nil {
					return callerError{err}
				}
				return nil
			})
		}
		switch lost := payload.finish(); {
		case errors.As(err, new(callerError)):
			return 0, err
		case lost != nil:
			return 0, lost
		case err != nil:
			return 0, fmt.Errorf("DUMP of key %.100q: %w", keys[i], err)
		}
		return max(payload.size, 0), nil
	})
	if err != nil {
		return err
	}
	for i, key := range sealed {
		if err := s.fetchList(key, func(r *rdb.Record) error { return visit(i, r) }); err != nil {
			return err
		}
	}
	return nil
}

// errSealed is diskv's refusal of DUMP for a list whose middle is on disk.
var errSealed = resp.ErrorReply(fmt.Sprintf(verdict.SealedListFormat, "DUMP"))

// fetchList passes the parts of a list to visit, and reads each with LRANGE. Unlike a DUMP, they may show a busy list at several moments.
func (s *Server) fetchList(key rdb.Record, visit func(*rdb.Record) error) error {
	const mostElements = 4096
	for first, count := 0, 1; ; {
		var reply resp.Value
		send := func(c *conn, key []byte) { c.queue(resp.Words("LRANGE ? ? ?", key, first, first+count-1)...) }
		err := s.pipeline(key.DB, [][]byte{key.Key}, send, func(c *conn, _ int) (_ int64, err error) {
			reply, err = c.receive()
			return 0, err
		})
		if err != nil || first+len(reply.Elems) == 0 {
			return err
		}
		part, size := key, 1
		part.Value.Kind = rdb.KindList
		part.First = first == 0
		part.Last = len(reply.Elems) < count
		for _, element := range reply.Elems {
			part.Value.Strings = append(part.Value.Strings, element.Str)
			size += len(element.Str)
		}
		if err := visit(&part); err != nil || part.Last {
			return err
		}
		first += count
		count = max(min(count*partBytes/size, 2*count, mostElements), 1)
	}
}

// lacksCommand matches the errors by which servers and proxies deny that they have a command.
var lacksCommand = regexp.MustCompile(`(?i)unknown (sub)?command|unsupported|not (supported|implemented)`)

// Libraries returns the sources of all libraries by name. A server without functions has none.
func (s *Server) Libraries() (map[string]string, error) {
	sources := map[string]string{}
	for _, n := range s.nodes {
		err := s.retry(n, 0, func(c *conn) error {
			v, err := c.ask("FUNCTION", "LIST", "WITHCODE")
			if verdict.CodeOf(err) == "ERR" && lacksCommand.MatchString(err.Error()) {
				return nil
			}
			for _, library := range v.Elems {
				fields := Pairs(library)
				sources[fields["library_name"]] = fields["library_code"]
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return sources, nil
}

// Pairs returns the names and texts that alternate in a reply.
func Pairs(v resp.Value) map[string]string {
	pairs := map[string]string{}
	for i := 0; i+1 < len(v.Elems); i += 2 {
		pairs[string(v.Elems[i].Str)] = string(v.Elems[i+1].Str)
	}
	return pairs
}

package remote

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
)

// A scan that misses keys ends like any other. So a reader trusts no single answer: it looks for databases
// that INFO does not list, doubts an empty scan of a server that counts keys, and asks every node of a
// cluster whether slots move.

// count is the number of keys of a database, and of those that expire.
type count struct{ keys, volatile int64 }

// maxProbed bounds the databases that are tried one by one.
const maxProbed = 256

// Databases returns the number of keys in each selected database that has some. It is 0 if the
// server does not count them.
func (s *Server) Databases() (map[int]int64, error) {
	total := map[int]count{}
	for _, n := range s.nodes {
		counts, err := s.countKeys(n)
		if err != nil {
			return nil, err
		}
		for db, c := range counts {
			total[db] = count{total[db].keys + c.keys, total[db].volatile + c.volatile}
		}
	}
	s.counts = total
	sizes := map[int]int64{}
	for db, c := range total {
		sizes[db] = c.keys
	}
	return sizes, nil
}

// Lasting returns the keys of a database that had no expiry at the last call of [Server.Databases].
func (s *Server) Lasting(db int) int64 { return s.counts[db].keys - s.counts[db].volatile }

// isRefusal reports whether a server lacks a command, or forbids it.
func isRefusal(err error) bool {
	code := verdict.CodeOf(err)
	return code == "ERR" || code == "NOPERM"
}

// countKeys returns the selected databases of a node that have keys.
func (s *Server) countKeys(n *node) (counts map[int]count, err error) {
	err = s.retry(n, 0, func(c *conn) error {
		size, err := c.ask("DBSIZE") // first, so that a follower of diskv catches up
		if err != nil && !isRefusal(err) {
			return err
		}
		info, err := c.ask("INFO", "keyspace")
		if err != nil && (c.diskv || !isRefusal(err)) {
			return err
		}
		counts = parseKeyspace(info.Str)
		if len(counts) == 0 && !c.diskv {
			return s.probeDatabases(c, counts)
		}
		if _, listed := counts[0]; !listed && size.Int > 0 && !c.diskv {
			counts[0] = count{keys: size.Int}
		}
		return nil
	})
	maps.DeleteFunc(counts, func(db int, _ count) bool { return s.DB != AllDatabases && db != s.DB })
	return counts, err
}

func parseKeyspace(info []byte) map[int]count {
	counts := map[int]count{}
	for name, value := range resp.InfoFields(info) {
		var db int
		var c count
		if n, _ := fmt.Sscanf(name+" "+value, "db%d keys=%d,expires=%d", &db, &c.keys, &c.volatile); n >= 2 && c.keys > 0 {
			counts[db] = c
		}
	}
	return counts
}

// probeDatabases finds the databases with keys without INFO. Some servers answer DBSIZE from stale statistics.
func (s *Server) probeDatabases(c *conn, counts map[int]count) error {
	first, last := 0, maxProbed-1
	if s.DB != AllDatabases {
		first, last = s.DB, s.DB
	}
	for db := first; db <= last; db++ {
		if err := c.use(db); isRefusal(err) {
			return nil
		} else if err != nil {
			return fmt.Errorf("SELECT %d: %w (if the server has one database, end the URL with /0)", db, err)
		}
		size, err := c.ask("DBSIZE")
		if err != nil && !isRefusal(err) {
			return err
		}
		scan, err := c.ask("SCAN", "0")
		if err != nil {
			return err
		}
		if size.Int > 0 || len(scan.Elems) == 2 && (string(scan.Elems[0].Str) != "0" || len(scan.Elems[1].Elems) > 0) {
			counts[db] = count{keys: size.Int}
		}
	}
	return nil
}

// emptyScans is the number of scans without a key after which a node that counts some is at fault. The
// only key of a live database may come and go.
const emptyScans = 5

// hidesKeys reports whether a node counts keys in a database that no expiry can hide from a scan.
func (s *Server) hidesKeys(n *node, db int) (bool, error) {
	if s.counts[db].keys == 0 {
		return false, nil
	}
	counts, err := s.countKeys(n)
	return counts[db].keys > counts[db].volatile, err
}

// errMigrating ends the reading of a cluster, because a scan could miss the keys that move.
var errMigrating = errors.New("keys are moving between the nodes of the cluster: repeat this when they have arrived")

// checkSlots returns an error if a slot has moved since Open, or is moving. Only the two nodes of a
// move know of it before its end.
func (s *Server) checkSlots() error {
	if s.slots == nil {
		return nil
	}
	for _, n := range s.nodes {
		diskv := false
		err := s.retry(n, 0, func(c *conn) error {
			_, owner, err := askSlots(c)
			for id, now := range owner {
				if !slices.ContainsFunc(now.hosts, func(h string) bool { return slices.Contains(s.slots[id].hosts, h) }) {
					return errMigrating
				}
			}
			diskv = c.diskv
			if diskv || err != nil {
				return err
			}
			nodes, err := c.ask("CLUSTER", "NODES")
			switch text := string(nodes.Str); {
			case isRefusal(err):
				s.blind = true
				return nil
			case strings.Contains(text, "->-") || strings.Contains(text, "-<-"):
				return errMigrating
			}
			return err
		})
		if err != nil || diskv { // a shard of diskv moves as a whole
			return err
		}
	}
	return nil
}

// Blind reports whether the server is a cluster that does not tell whether slots move.
func (s *Server) Blind() bool { return s.blind }

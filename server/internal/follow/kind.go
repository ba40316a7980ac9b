package follow

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"diskv/internal/redis/rdb"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/node"
	"diskv/shard"
)

// checkWhole refuses a node of a Redis Cluster that has only some of the keys. Its stream looks like any other,
// so the group would report a complete copy.
func (c *connection) checkWhole() error {
	if c.info["cluster_enabled"] != "1" || c.info["cluster_id"] != "" { // each group of diskv may have a standby
		return nil
	}
	nodes, err := c.socket.ask("CLUSTER", "NODES")
	if refused(err) {
		return fmt.Errorf("the server is a node of a Redis Cluster, and does not tell its slots: %w; give the user +cluster|nodes", err)
	}
	if n := ownSlots(nodes); err == nil && n < shard.Count {
		return final{fmt.Errorf("the server is a node of a Redis Cluster, and has only %d of its %d slots: "+
			"send REPLICAOF NO ONE, and copy all nodes with diskvctl import", n, shard.Count)}
	}
	return err
}

// ownSlots counts the slots of the server that has answered CLUSTER NODES, or those of its primary.
func ownSlots(nodes string) (n int) {
	const id, flags, primary, firstSlots = 0, 2, 3, 8
	slots, owner := map[string][]string{}, ""
	for line := range strings.Lines(nodes) {
		words := strings.Fields(line)
		if len(words) < firstSlots {
			continue
		}
		slots[words[id]] = words[firstSlots:]
		if !strings.Contains(words[flags], "myself") {
			continue
		}
		owner = words[primary]
		if owner == "-" {
			owner = words[id]
		}
	}
	for _, span := range slots[owner] {
		from, to, isRange := strings.Cut(span, "-")
		if !isRange {
			to = from
		}
		first, errFirst := strconv.Atoi(from) // a slot that moves has brackets
		last, errLast := strconv.Atoi(to)
		if errors.Join(errFirst, errLast) == nil {
			n += last - first + 1
		}
	}
	return n
}

// rememberAge sets rdb-dialect for a source of Redis 6.2, unless it has a value. That server may later follow
// the group, and its handshake is that of Redis 7.0, whose files would empty it.
func (c *connection) rememberAge() error {
	if d, _ := rdb.DialectOf(c.info["redis_version"], c.info["valkey_version"]); d != rdb.Redis62 {
		return nil
	}
	unset := false
	err := c.link.node.Do(func(r *replica.Replica) {
		unset = node.StoreOf(r).Dialect() == rdb.AnyDialect
	})
	if unset {
		c.link.node.Logger().Info("the source is a Redis 6.2, so the group sets rdb-dialect for the way back", "rdb-dialect", rdb.Redis62.String())
		set := kv.Command{Args: [][]byte{[]byte("DISKV.SETTINGS"), []byte("rdb-dialect"), []byte(rdb.Redis62.String())}, User: kv.Member}
		c.link.submit(set.Append(nil), progress{})
	}
	return err
}

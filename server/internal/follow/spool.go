package follow

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"strconv"

	"diskv/internal/redis/ingest"
	"diskv/internal/state/sizing"
	"diskv/internal/state/upstream"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/node"
)

// A full copy usually grows beside the old keys, which serve until it is whole. A group that is more than half full has no
// room for both. If it dropped its keys first, a source that dies during the transfer would leave nobody with the data.
// So such a copy waits on the leader's disk. The keys go only when the file is whole and readable, when it has room alone but
// not beside them, and when the disks can take it.

// looksCrowded reports whether a copy is unlikely to fit beside the old keys. size is that of the RDB, or 0.
func (c *connection) looksCrowded(size int64) (crowded bool, err error) {
	used, _ := strconv.ParseInt(c.info["used_memory"], 10, 64)
	err = c.link.node.Do(func(r *replica.Replica) {
		s := node.StoreOf(r)
		crowded = s.Keys() > 0 && (c.state.WasCrowded() || max(used, size) > node.CapacityOf(r, roomOf(r))-s.Memory())
	})
	return crowded, err
}

// awaitWhole writes a copy to the spool, and checks it. It returns its content, and adds its data to the gauge.
func (c *connection) awaitWhole(spool spoolFile, file io.Reader, g gauge) (content io.Reader, err error) {
	c.link.node.Logger().Info("the copy may not fit beside the old keys, and waits on disk until it is whole")
	c.socket.beforeRead = func() error { return cmp.Or(c.link.ctx.Err(), lacksDisk(c.link.node)) }
	size, err := io.Copy(spool, file)
	if err != nil {
		return nil, cmp.Or(c.socket.failure, err)
	}
	t := &trial{stager: stager{connection: c}, gauge: g}
	indexed := &indexedCopy{Receiver: t, indexes: &c.indexes}
	err = indexed.read(bufio.NewReaderSize(io.NewSectionReader(spool, 0, size), stepBytes), c.link.readOptions())
	switch {
	case c.link.ctx.Err() != nil:
		return nil, errOutdated
	case indexed.failure != nil:
		return nil, indexed.failure
	case err != nil:
		return nil, final{fmt.Errorf("in the full copy, %w", err)}
	}
	return io.NewSectionReader(spool, 0, size), nil
}

// makeRoom discards the old keys if a whole copy needs their memory, and can then be loaded. Sessions and scripts do not
// count: the store has a reserve for them while it loads.
func (c *connection) makeRoom(g gauge) error {
	n := c.link.node
	var needed, spared, disk, room, used int64
	var member paxos.ReplicaID
	var lowDisk bool
	if err := n.Do(func(r *replica.Replica) {
		room, used = roomOf(r), node.ResidentBytes(r)
		needed, spared = g.bound(node.ValuesOnDisk(r))
		disk = sizing.DiskFor(needed+spared, spared)
		member, lowDisk = r.LowDiskAfter(uint64(disk))
	}); err != nil {
		return err
	}
	if free, err := n.Dir().Free(); err == nil && free-disk < n.MinFreeDisk() { // the last report may precede the spool
		member, lowDisk = paxos.ReplicaID(n.Options().Index), true
	}
	switch {
	case needed <= room-used && !c.state.WasCrowded(): // a failed attempt outweighs the trial
		return nil
	case needed > room:
		return final{fmt.Errorf("the full copy needs about %d bytes: %s; or drop the old keys with REPLICAOF NO ONE and FLUSHALL, and repeat REPLICAOF",
			needed, upstream.NoMemory)}
	case lowDisk:
		return final{fmt.Errorf("the full copy needs about %d bytes above --min-free-bytes on the disk of member %d: free some space there", disk, member)}
	}
	c.link.log(upstream.Step{Kind: upstream.Discard}, progress{})
	return nil
}

// spoolFile takes a copy, and gives it back.
type spoolFile interface {
	io.Writer
	io.ReaderAt
}

// trial is the [ingest.Receiver] that refuses what a [stager] would refuse, but logs nothing. It measures the data.
type trial struct {
	stager
	gauge gauge
}

func (t *trial) Command(db int, args [][]byte) error {
	if db >= int(t.link.steps.Databases) {
		return fmt.Errorf("the source has keys in database %d: raise --databases", db)
	}
	t.gauge.add(db, args)
	return t.link.ctx.Err()
}

func (t *trial) Note(n ingest.Note) error {
	if n.Omitted {
		return t.stager.Note(n)
	}
	return nil
}

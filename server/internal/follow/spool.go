package follow

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"strconv"

	"diskv/internal/ingest"
	"diskv/internal/release"
	"diskv/internal/upstream"
	"diskv/replica"
	"diskv/server/node"
)

// A full copy usually grows beside the old keys, which serve until it is whole. A group that is more than half full has no
// room for both. If it dropped its keys first, a source that dies during the transfer would leave nobody with the data.
// So such a copy waits on the leader's disk. The keys go only when the file is whole and readable, and has room alone.

// crowdedRoom returns the room of the group if a copy is unlikely to fit beside the old keys, and otherwise 0. size is
// that of the RDB, or 0.
func (c *connection) crowdedRoom(size int64) (room int64, err error) {
	used, _ := strconv.ParseInt(c.info["used_memory"], 10, 64)
	err = c.link.node.Do(func(r *replica.Replica) {
		s := node.StoreOf(r)
		if s.Level() >= release.CopyFromDisk && s.Keys() > 0 && (c.state.WasCrowded() || max(used, size) > roomOf(r)-s.Memory()) {
			room = roomOf(r)
		}
	})
	return room, err
}

// awaitWhole writes a copy to the spool, checks it, and returns its content.
func (c *connection) awaitWhole(spool spoolFile, file io.Reader, room int64) (io.Reader, error) {
	c.link.node.Logger().Info("the copy does not fit beside the old keys, and waits on disk until it is whole")
	c.socket.beforeRead = func() error { return cmp.Or(c.link.ctx.Err(), c.lacksDisk()) }
	size, err := io.Copy(spool, file)
	if err != nil {
		return nil, cmp.Or(c.socket.failure, err)
	}
	t := &trial{stager: stager{connection: c}}
	err = ingest.Read(bufio.NewReaderSize(io.NewSectionReader(spool, 0, size), stepBytes), c.link.readOptions(), t)
	switch {
	case c.link.ctx.Err() != nil:
		return nil, errOutdated
	case err != nil:
		return nil, final{fmt.Errorf("in the full copy, %w", err)}
	case t.bytes > room:
		return nil, final{fmt.Errorf("the full copy has about %d bytes: %s; or drop the old keys with REPLICAOF NO ONE and FLUSHALL, and repeat REPLICAOF",
			t.bytes, upstream.NoMemory)}
	}
	return io.NewSectionReader(spool, 0, size), nil
}

// spoolFile takes a copy, and gives it back.
type spoolFile interface {
	io.Writer
	io.ReaderAt
}

// trial is the [ingest.Receiver] that refuses what a [stager] would refuse, but logs nothing. It estimates the size of the data.
type trial struct {
	stager
	bytes int64
}

// keyBytes is about the memory of a key beside its name and its value.
const keyBytes = 40

func (t *trial) Command(db int, args [][]byte) error {
	if db >= int(t.link.steps.Databases) {
		return fmt.Errorf("the source has keys in database %d: raise --databases", db)
	}
	for _, arg := range args[1:] {
		t.bytes += int64(len(arg))
	}
	if t.bytes += keyBytes; string(args[0]) == "MSET" {
		t.bytes += keyBytes * int64(len(args)/2-1)
	}
	return t.link.ctx.Err()
}

func (t *trial) Note(n ingest.Note) error {
	if n.Omitted {
		return t.stager.Note(n)
	}
	return nil
}

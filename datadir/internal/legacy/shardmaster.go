package legacy

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"diskv/internal/record"
	"diskv/internal/wire"
	"diskv/shard"
	"diskv/shard/master"
)

// shardmaster runs an old log on the state machine of package master. Release 0.1 only added
// the incarnations of groups, and they decide nothing while all of them are 0.
type shardmaster struct{ *master.Machine }

// Places in the records and commands of a shardmaster. On disk.
const (
	recordMasterGroups  = 35
	recordMasterRetired = 37 // only in 0.1
	masterGroupNumbers  = 32 // bytes of an entry before the incarnation of 0.1
	masterCommandHead   = 24 // bytes of a command before the incarnation of 0.1
	masterLastWrite     = 5  // the highest operation in an old log
)

var noIncarnation = binary.LittleEndian.AppendUint64(nil, 0)

func newShardmaster() *shardmaster { return &shardmaster{master.New()} }

func (m *shardmaster) restore(next func() ([]byte, error)) (err error) {
	afterGroups := false
	m.Machine, err = master.Restore(func() ([]byte, error) {
		if afterGroups {
			afterGroups = false
			return record.AppendHead(nil, recordMasterRetired, 0), nil
		}
		b, err := next()
		afterGroups = err == nil && len(b) > 0 && b[0] == recordMasterGroups
		if afterGroups {
			return addIncarnations(b)
		}
		return b, err
	})
	return err
}

// addIncarnations converts the record of the groups.
func addIncarnations(old []byte) ([]byte, error) {
	r := wire.NewReader(old)
	kind, count := record.ReadHead(r)
	out := record.AppendHead(nil, kind, count)
	for ; count > 0 && r.Err() == nil; count-- {
		out = append(append(out, r.Fixed(masterGroupNumbers)...), noIncarnation...)
		out = append(out, r.Fixed(2)...) // drained, and a zero that now means not forfeited
		out = shard.AppendServers(out, shard.ReadServers(r))
	}
	return out, r.Close()
}

func (m *shardmaster) begin(slot uint64, logTime int64) { m.Begin(slot, logTime) }

func (m *shardmaster) apply(command []byte) error {
	if len(command) < masterCommandHead || command[1] > masterLastWrite {
		return errKind
	}
	reply := m.Apply(nil, slices.Concat(command[:masterCommandHead], noIncarnation, command[masterCommandHead:]))
	if bytes.HasPrefix(reply, []byte("-ERR malformed")) {
		return errMalformed
	}
	return nil
}

func (m *shardmaster) time() int64 { return m.LogTime() }

func (m *shardmaster) summary() string {
	newest := m.Newest()
	return fmt.Sprintf("%d configs up to config %d, of %d groups", m.Kept(), newest.Num, len(newest.Groups))
}

func (m *shardmaster) records(add func([]byte) error) error { return m.Image().Records(add) }

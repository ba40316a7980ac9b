package sharding

import (
	"encoding/binary"
	"slices"

	"diskv/internal/wire"
	"diskv/kv/internal/image"
	"diskv/kv/internal/keyspace"
	"diskv/shard"
)

// Snapshot is a [State] at one moment, for an image. Any goroutine may read it.
type Snapshot struct{ placement }

// Snapshot returns the present state.
func (s *State) Snapshot() Snapshot {
	m := Snapshot{s.placement}
	m.incoming = slices.Clone(s.incoming)
	m.leaving = slices.Clone(s.leaving)
	return m
}

// Write adds the records of a sharded group to an image.
func (m *Snapshot) Write(w *image.Writer) { m.write(w, true) }

// write is Write, with or without the keys and sessions that follow the heads.
func (p *placement) write(w *image.Writer, withData bool) {
	if p.group == 0 {
		return
	}
	p.writeGroup(w)
	for i := range p.incoming {
		in := &p.incoming[i]
		in.writeHead(w)
		if withData && in.partial != nil {
			w.Shard(in.partial)
			w.Flush()
		}
	}
	for i := range p.leaving {
		p.leaving[i].writeHead(w)
	}
	for _, o := range p.outgoing {
		o.writeHead(w)
		if withData {
			o.writeData(w)
		}
	}
}

func (p *placement) writeGroup(w *image.Writer) {
	var config []byte
	if p.config != nil {
		config = p.config.Append(nil)
	}
	w.Begin(image.Group)
	w.Buf = binary.LittleEndian.AppendUint64(w.Buf, uint64(p.group))
	w.Buf = binary.LittleEndian.AppendUint16(w.Buf, p.incarnation)
	w.Buf = wire.AppendBool(w.Buf, p.detached)
	w.Buf = wire.AppendBytes(w.Buf, config)
	if p.shardmasters != nil {
		w.Buf, w.Count = shard.AppendServers(w.Buf, p.shardmasters), 1
	}
	w.Flush()
}

func (in *incoming) writeHead(w *image.Writer) {
	w.Begin(image.Incoming)
	w.Buf = binary.LittleEndian.AppendUint64(w.Buf, in.config)
	w.Buf = binary.LittleEndian.AppendUint64(w.Buf, uint64(in.to))
	w.Buf = wire.AppendBool(w.Buf, in.redirected)
	w.Buf = appendGroup(w.Buf, &in.giver)
	w.Buf = wire.AppendBytes(w.Buf, in.cursor)
	writeShards(w, &in.awaited)
	if in.floor != 0 {
		w.Buf = binary.LittleEndian.AppendUint32(w.Buf, in.floor)
	}
	w.Flush()
}

func (l *leaving) writeHead(w *image.Writer) {
	w.Begin(image.Leaving)
	w.Buf = binary.LittleEndian.AppendUint64(w.Buf, l.config)
	w.Buf = appendGroup(w.Buf, &l.to)
	writeShards(w, &l.waiting)
	w.Flush()
}

func (o *Outgoing) writeHead(w *image.Writer) {
	w.Begin(image.Outgoing)
	w.Buf = binary.LittleEndian.AppendUint64(w.Buf, o.config)
	w.Buf = binary.LittleEndian.AppendUint64(w.Buf, uint64(o.logTime))
	w.Buf = binary.LittleEndian.AppendUint64(w.Buf, uint64(o.sessions.Offset()))
	w.Buf = binary.LittleEndian.AppendUint32(w.Buf, o.batch)
	w.Buf = appendGroup(w.Buf, &o.to)
	writeShards(w, &o.moved)
	if o.sealed {
		w.Buf = wire.AppendBool(w.Buf, true)
	}
	w.Flush()
}

// writeData adds the sessions, and the shards in the order of their numbers.
func (o *Outgoing) writeData(w *image.Writer) {
	o.sessions.Write(w)
	var byNumber keyspace.ShardArray
	for _, l := range o.shards {
		byNumber[l.id] = l.data
	}
	for _, d := range &byNumber {
		if d == nil {
			continue
		}
		if !w.Shard(d) {
			break
		}
	}
	w.Flush()
}

// minGroup is the smallest size of a group that appendGroup has written.
const minGroup = 8 + 4

func appendGroup(dst []byte, g *shard.Group) []byte {
	dst = binary.LittleEndian.AppendUint64(dst, uint64(g.ID))
	return shard.AppendServers(dst, g.Servers)
}

// writeShards adds shards. Their number becomes the count of the record.
func writeShards(w *image.Writer, t *shardSet) {
	for id := range t.all {
		w.Buf = binary.LittleEndian.AppendUint16(w.Buf, uint16(id))
		w.Count++
	}
}

// countHeads returns the size of these records without keys and
// sessions.
func (s *State) countHeads() int64 {
	if s.group == 0 {
		return 0
	}
	n := int64(0)
	w := image.NewWriter(func(record []byte) error {
		n += int64(len(record))
		return nil
	}, false)
	s.write(w, false)
	return n
}

// Counts returns the number of keys and sessions in the records.
func (p *placement) Counts() (keys, sessions int) {
	for i := range p.incoming {
		if d := p.incoming[i].partial; d != nil {
			keys += d.Items.Len()
		}
	}
	for _, o := range p.outgoing {
		sessions += o.sessions.Len()
		for _, l := range o.shards {
			if l.data != nil {
				keys += l.data.Items.Len()
			}
		}
	}
	return keys, sessions
}

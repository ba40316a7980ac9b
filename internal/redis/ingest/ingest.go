// Package ingest turns the records of an RDB file into ordinary commands.
//
// It has no clock. All dates are absolute, and those that have passed stay in the commands.
package ingest

import (
	"bufio"
	"bytes"
	"fmt"

	"diskv/internal/redis/indexdef"
	"diskv/internal/redis/rdb"
)

// Receiver gets the results of [Read] in the order of the file. An error stops the reading.
type Receiver interface {
	// Command may keep the bytes of the arguments, but not their slice.
	Command(db int, args [][]byte) error
	// Aux gets a fact about the file, such as repl-offset.
	Aux(name, value []byte) error
	Note(Note) error
}

// Note names data that diskv cannot hold.
type Note struct {
	DB     int
	Key    []byte // nil for data outside of keys
	Offset int64
	Text   string
	// Omitted means that the whole key is missing. Otherwise only a detail is.
	Omitted bool
	// UnreadIndexes means that the file has search indexes, which only its server can describe.
	UnreadIndexes bool
}

func (n Note) String() string {
	if n.Key == nil {
		return n.Text
	}
	return fmt.Sprintf("key %.100q in database %d: %s", n.Key, n.DB, n.Text)
}

// A batch of strings ends at one of these limits.
const (
	batchBytes = 256 << 10
	batchKeys  = 2048
)

// Read passes commands to a receiver that build the content of a file in empty databases. A
// command has at most some 512 KiB plus one element. Afterwards src stands behind the last byte
// of the file. Faults of the file are a [*rdb.FileError].
func Read(src *bufio.Reader, o Options, to Receiver) error {
	c := NewConverter(o, to)
	if err := rdb.ReadFile(src, c.Add); err != nil {
		return err
	}
	return c.Flush()
}

// Converter is [Read] for a caller that selects the records.
type Converter struct {
	filter Filter
	to     Receiver

	batch     [][]byte // an MSET
	batchDB   int
	batchSize int
}

// NewConverter returns a converter for a receiver.
func NewConverter(o Options, to Receiver) *Converter {
	return &Converter{filter: Filter{Options: o}, to: to}
}

// Add converts a record. The commands of small strings may wait for [Converter.Flush].
func (c *Converter) Add(r *rdb.Record) error {
	send := func(args ...[]byte) error { return c.to.Command(r.DB, args) }
	admitted, notes := c.filter.Admit(r)
	for _, n := range notes {
		if err := c.to.Note(n); err != nil {
			return err
		}
		if n.Omitted && !r.First && !n.UnreadIndexes {
			return send([]byte("DEL"), r.Key)
		}
	}
	switch {
	case !admitted:
		return nil
	case r.Type == rdb.RecordAux && bytes.Equal(r.Key, []byte("lua")): // Redis 4 to 6
		return send([]byte("SCRIPT"), []byte("LOAD"), r.Text)
	case r.Type == rdb.RecordAux && string(r.Key) == indexdef.AuxField:
		return c.addIndex(r)
	case r.Type == rdb.RecordAux:
		return c.to.Aux(r.Key, r.Text)
	case r.Type == rdb.RecordFunction:
		return send([]byte("FUNCTION"), []byte("LOAD"), []byte("REPLACE"), r.Text)
	case !c.filter.IsSmall(r):
		return c.sendPiece(r, send)
	case r.Value.Kind != rdb.KindString:
		return send(wordRestore, r.Key, decimal(r.Expiry), Encoded(&r.Value), wordAbsolute)
	case r.Expiry != 0:
		return send(wordSet, r.Key, Encoded(&r.Value), wordDate, decimal(r.Expiry))
	}
	return c.addString(r)
}

func (c *Converter) sendPiece(r *rdb.Record, send func(args ...[]byte) error) error {
	for args := range c.filter.Piece(r.Key, r) {
		if err := send(args...); err != nil {
			return err
		}
	}
	if r.Last && r.Expiry != 0 {
		return send([]byte("PEXPIREAT"), r.Key, decimal(r.Expiry))
	}
	return nil
}

func (c *Converter) addString(r *rdb.Record) error {
	if r.DB != c.batchDB || c.batchSize >= batchBytes || len(c.batch) > 2*batchKeys {
		if err := c.Flush(); err != nil {
			return err
		}
	}
	if len(c.batch) == 0 {
		c.batch, c.batchDB = append(c.batch, []byte("MSET")), r.DB
	}
	c.batch = append(c.batch, r.Key, r.Value.Strings[0])
	c.batchSize += len(r.Key) + len(r.Value.Strings[0])
	return nil
}

// Flush sends the waiting strings.
func (c *Converter) Flush() error {
	batch := c.batch
	if len(batch) == 0 {
		return nil
	}
	c.batch, c.batchSize = c.batch[:0], 0
	return c.to.Command(c.batchDB, batch)
}

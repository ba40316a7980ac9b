package stream

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/bits"
	"slices"

	"github.com/zeebo/xxh3"

	"diskv/internal/data/seq"
)

// A producer that gets no reply to XADD must send it again, and would double its entry. So it names itself and
// the message, and the stream remembers the IDs of each producer's latest messages for a while. Three rows hold
// a message: one finds its ID, one the oldest message of its producer, and one the oldest of the stream.
// Without the last one, producers that never return would stay for ever.

// The limits and the defaults of a [Window], as in Redis.
const (
	MaxDuration     = 86400
	DefaultDuration = 100
	MaxMessages     = 10_000
	DefaultMessages = 100
)

// Window says which messages a stream remembers. The zero value belongs to a stream that has never had a producer.
type Window struct {
	Duration int64 // s after the time in the ID of a message
	Messages int64 // of each producer

	Added, Duplicates int64 // messages so far
}

// Valid reports whether the window has possible values.
func (w Window) Valid() bool {
	return w.Duration >= 1 && w.Duration <= MaxDuration && w.Messages >= 1 && w.Messages <= MaxMessages && w.Added >= 0 && w.Duplicates >= 0
}

// Oldest returns the first ID that the window has at a date in ms.
func (w Window) Oldest(date int64) ID { return ID{Millis: uint64(max(date-1000*w.Duration+1, 0))} }

// Row encodes the window.
func (w Window) Row() seq.Entry {
	var value []byte
	for _, n := range []int64{w.Duration, w.Messages, w.Added, w.Duplicates} {
		value = appendNumber(value, uint64(n))
	}
	return seq.Entry{Key: WindowKey, Value: value}
}

// ReadWindow decodes the value of [Window.Row].
func ReadWindow(value []byte) Window {
	r := reader(value)
	return Window{int64(r.number()), int64(r.number()), int64(r.number()), int64(r.number())}
}

// Message is the entry that a producer has added under an idempotent ID. The entry may be deleted.
type Message struct {
	Producer, IID []byte
	ID            ID
}

// The key of the window, which precedes all other rows of producers, and the tables of all messages.
var (
	WindowKey     = []byte{windowRow}
	MessagesByIID = Prefix{iidRow}
	AllProduced   = Prefix{producedRow}
	MessagesByAge = Prefix{ageRow}
)

// ProducedBy returns the table of a producer's messages, the oldest first.
func ProducedBy(producer []byte) Prefix { return prefix(producedRow, producer) }

// Key returns the key of the row that has the ID of the message.
func (m Message) Key() []byte { return prefix(iidRow, m.Producer).Named(m.IID) }

// Rows encodes the message.
func (m Message) Rows() [3]seq.Entry {
	return [...]seq.Entry{
		{Key: m.Key(), Value: appendID(nil, m.ID)},
		{Key: append(ProducedBy(m.Producer).Key(m.ID), m.IID...)},
		{Key: append(appendStrings(MessagesByAge.Key(m.ID), [][]byte{m.Producer}), m.IID...)},
	}
}

// ReadMessage decodes any of the [Message.Rows].
func ReadMessage(row seq.Entry) (m Message) {
	key, value := reader(row.Key), reader(row.Value)
	switch kind := key.take(1); {
	case bytes.Equal(kind, MessagesByIID):
		m.Producer, m.ID = key.string(), value.id()
	case bytes.Equal(kind, AllProduced):
		m.Producer, m.ID = key.string(), key.id()
	default:
		m.ID, m.Producer = key.id(), key.string()
	}
	m.IID = key
	return m
}

// ContentIID returns the idempotent ID that IDMPAUTO gives to fields and values. The order of the pairs makes no
// difference. It equals that of Redis, so a repetition is also found after a move.
func ContentIID(pairs [][]byte, pass func(bytes int) bool) []byte {
	var sum, xor xxh3.Uint128
	var length [8]byte
	h := xxh3.New()
	write := func(b []byte) {
		for step := range slices.Chunk(b, 1<<20) {
			_, _ = h.Write(step)
			pass(len(step))
		}
	}
	for pair := range slices.Chunk(pairs, 2) {
		h.Reset()
		write(pair[0])
		write(binary.LittleEndian.AppendUint64(length[:0], uint64(len(pair[0]))))
		write(pair[1])
		one := h.Sum128()
		sum.Lo, sum.Hi, xor.Lo, xor.Hi = sum.Lo+one.Lo, sum.Hi+one.Hi, xor.Lo^one.Lo, xor.Hi^one.Hi
	}
	iid := binary.LittleEndian.AppendUint64(nil, sum.Lo^bits.RotateLeft64(xor.Hi, 1))
	return binary.LittleEndian.AppendUint64(iid, sum.Hi^bits.RotateLeft64(xor.Lo, 1))
}

// WindowAt returns the number of rows before those of producers, and whether there are any of these.
func WindowAt(rows *seq.Seq) (index int, found bool) {
	index, _, _ = rows.Search(WindowKey)
	return index, index < rows.Len()
}

// HasProducers reports whether a stream has a window.
func HasProducers(rows *seq.Seq) bool { return has(rows, WindowKey) }

// fitsProducers is fits for the window and the rows after it.
func fitsProducers(rows *seq.Seq, row seq.Entry) bool {
	if row.Key[0] == windowRow {
		w := ReadWindow(row.Value)
		return w.Valid() && equal(row, w.Row())
	}
	m := ReadMessage(row)
	all := m.Rows()
	_, id, found := rows.Search(all[0].Key)
	return row.Key[0] <= ageRow && m.valid() && has(rows, WindowKey) && found && bytes.Equal(id, all[0].Value) && equal(row, all[row.Key[0]-iidRow])
}

func (m Message) valid() bool { return len(m.Producer) > 0 && len(m.IID) > 0 }

// checkProducersEnd is [CheckEnd] for the rows of messages.
func checkProducersEnd(rows *seq.Seq) error {
	first, _, _ := rows.Search(MessagesByIID)
	second, _, _ := rows.Search(AllProduced)
	third, _, _ := rows.Search(MessagesByAge)
	if n := second - first; third-second != n || rows.Len()-third != n {
		return errors.New("a message of a producer lacks a row")
	}
	return nil
}

// producerRows is [Content.OtherRows] for the producers.
func (c *Content) producerRows(add func(seq.Entry) bool) error {
	switch {
	case c.Window == Window{} && len(c.Messages) == 0:
		return nil
	case !c.Window.Valid():
		return errors.New("the settings of its producers are out of range")
	case !add(c.Window.Row()):
		return errStopped
	}
	for _, m := range c.Messages {
		if !m.valid() {
			return errors.New("a producer or an idempotent ID is empty")
		}
		for _, row := range m.Rows() {
			if !add(row) {
				return errStopped
			}
		}
	}
	return nil
}

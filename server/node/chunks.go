package node

import (
	"bytes"
	"sync"
	"weak"

	"diskv/paxos"
	"diskv/server/transport"
)

// readBuffer holds the result of a [replica.SnapshotReadTask]. A value file is read in whole blocks, which needs some more.
type readBuffer [1<<20 + 128<<10]byte

var readBuffers = sync.Pool{New: func() any { return new(readBuffer) }}

// readPooled calls read with a buffer. A short result gets memory of its own and no buffer, because a window counts only the bytes of its chunks.
func readPooled(read func(buffer []byte) ([]byte, error)) (_ *readBuffer, data []byte, _ error) {
	buffer := readBuffers.Get().(*readBuffer)
	data, err := read(buffer[:])
	if len(data) >= len(buffer)*3/4 {
		return buffer, data, err
	}
	data = bytes.Clone(data)
	readBuffers.Put(buffer)
	return nil, data, err
}

// maxArrived covers the largest window of a transfer.
const maxArrived = 256

// chunkMemory recycles the memory of a snapshot's chunks; see [transport.Buffer]. The replica uses bytes in their order, and once.
// So a buffer is free when its last byte is sent or written. Any other one is left to the garbage collector. Only the loop may use it.
//
// As garbage, the buffers would cost more than the copy itself, because each collection visits every key.
type chunkMemory struct {
	reads   [paxos.MaxReplicas]lent[readBuffer] // the last one for each member
	arrived []lent[transport.Buffer]
}

// lent is a buffer whose data the replica may have.
type lent[B any] struct {
	buffer weak.Pointer[B]
	last   weak.Pointer[byte] // of the data
}

func lend[B any](buffer *B, data []byte) lent[B] {
	return lent[B]{weak.Make(buffer), weak.Make(&data[len(data)-1])}
}

// endingWith returns the buffer if its data has the same end as some bytes, or nil.
func endingWith[B any](l lent[B], data []byte) *B {
	if len(data) == 0 || l.last.Value() != &data[len(data)-1] {
		return nil
	}
	return l.buffer.Value()
}

// read notes the result of [readPooled] for a member.
func (c *chunkMemory) read(to paxos.ReplicaID, buffer *readBuffer, data []byte) {
	if buffer != nil {
		c.reads[to] = lend(buffer, data)
	}
}

// sending returns the function that frees the memory of a message once the transport has copied it, or nil.
func (c *chunkMemory) sending(e paxos.Envelope) (release func()) {
	chunk, ok := e.Message.(paxos.SnapshotChunk)
	if !ok {
		return nil
	}
	buffer := endingWith(c.reads[e.To], chunk.Data)
	if buffer == nil {
		return nil
	}
	c.reads[e.To] = lent[readBuffer]{}
	return func() { readBuffers.Put(buffer) }
}

// received notes the data of a chunk in a payload.
func (c *chunkMemory) received(payload, data []byte) {
	buffer := transport.BufferOf(payload)
	if buffer == nil || len(data) == 0 {
		return
	}
	if len(c.arrived) == maxArrived {
		c.arrived = c.arrived[1:]
	}
	c.arrived = append(c.arrived, lend(buffer, data))
}

// written forgets the chunk that ends with the bytes of a write, and the earlier ones. It returns the buffer of that chunk, or nil.
func (c *chunkMemory) written(data []byte) *transport.Buffer {
	for i, l := range c.arrived {
		if buffer := endingWith(l, data); buffer != nil {
			c.arrived = c.arrived[i+1:]
			return buffer
		}
	}
	return nil
}

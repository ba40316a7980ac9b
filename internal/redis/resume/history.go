package resume

import (
	"iter"
	"slices"
	"time"
)

// Message is a published message. Its bytes never change.
type Message struct {
	Label
	Shard   bool          // it was sent with SPUBLISH
	Channel []byte        // part of Body
	Body    []byte        // the channel and the payload in RESP
	Arrived time.Duration // by the clock of the member
	Copy    bool          // the member has delivered it under another ID, and keeps it only for other members
}

// entryBytes is the memory of a kept message beside its body, in a slice that is half full.
const entryBytes = 256

// history is a queue of messages.
type history struct {
	entries []entry
	first   int // the number of the oldest entry
	bytes   int64

	// Thousands of subscribers resume at the same time, and each has few channels. Only they need an index.
	index   map[string][]int // the numbers of the entries of each channel
	indexed int              // the number of the first entry that it lacks
}

type entry struct {
	Message
	tick int64
}

func (e *entry) size() int64 { return int64(entryBytes + cap(e.Body)) }

func (h *history) add(m Message, tick int64) {
	e := entry{m, tick}
	h.entries = append(h.entries, e)
	h.bytes += e.size()
}

// exceeds reports whether the history has more than some bytes, or a message from before a tick.
func (h *history) exceeds(bytes, tick int64) bool {
	return len(h.entries) > 0 && (h.bytes > bytes || h.entries[0].tick < tick)
}

func (h *history) dropOldest() Message {
	m := h.entries[0].Message
	h.bytes -= h.entries[0].size()
	h.entries[0] = entry{}
	h.entries = h.entries[1:]
	h.first++
	if len(h.entries) == 0 {
		h.entries = nil
	}
	return m
}

func (h *history) dropIndex() {
	h.index = nil
	h.indexed = 0
}

// on yields the messages of some channels in their order, or for nil all messages. They are valid until the next change.
func (h *history) on(channels []string) iter.Seq[*Message] {
	return func(yield func(*Message) bool) {
		if channels == nil {
			for i := 0; i < len(h.entries) && yield(&h.entries[i].Message); i++ {
			}
			return
		}
		for _, number := range h.numbersOf(channels) {
			if number >= h.first && !yield(&h.entries[number-h.first].Message) {
				return
			}
		}
	}
}

// numbersOf completes the index, and returns the sorted numbers for some channels. Old ones may have been dropped.
func (h *history) numbersOf(channels []string) (numbers []int) {
	if h.index == nil {
		h.index = make(map[string][]int)
	}
	end := h.first + len(h.entries)
	for number := max(h.indexed, h.first); number < end; number++ {
		channel := string(h.entries[number-h.first].Channel)
		h.index[channel] = append(h.index[channel], number)
	}
	h.indexed = end
	for _, channel := range channels {
		numbers = append(numbers, h.index[channel]...)
	}
	slices.Sort(numbers)
	return slices.Compact(numbers)
}

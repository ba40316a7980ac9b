package rdb

import (
	"bytes"

	"diskv/internal/data/stream"
)

// The idempotent producers end a stream from the encoding of Redis 8.6 on:
//
//	duration | most messages | producers | added | duplicates
//
// The producers are a count, and for each its name, a count, and that many pairs of an idempotent ID and an ID.

// producers reads them. Redis gives each stream a window, which stays out while it has no use.
func (r *reader) producers(s *stream.Content) {
	s.Window.Duration, s.Window.Messages = int64(r.number()), int64(r.number())
	for range r.repeat(r.number(), workRecord) {
		producer := r.string()
		for range r.repeat(r.number(), 3*(workRecord+len(producer))) {
			r.hold(recordBytes)
			s.Messages = push(s.Messages, stream.Message{Producer: producer, IID: r.string(), ID: r.id()})
		}
	}
	s.Window.Added, s.Window.Duplicates = int64(r.number()), int64(r.number())
	r.require(s.Window.Valid())
	if len(s.Messages) == 0 && s.Window == (stream.Window{Duration: stream.DefaultDuration, Messages: stream.DefaultMessages}) {
		s.Window = stream.Window{}
	}
}

// producers writes them. The messages of a producer must be neighbours.
func (w *Writer) producers(s *stream.Content, pace func(effort int) bool) {
	var runs [][]stream.Message
	for start, i := 0, 1; i <= len(s.Messages); i++ {
		if i == len(s.Messages) || !bytes.Equal(s.Messages[i].Producer, s.Messages[start].Producer) {
			runs, start = append(runs, s.Messages[start:i]), i
		}
	}
	w.buffer = appendNumbers(w.buffer, uint64(s.Window.Duration), uint64(s.Window.Messages), uint64(len(runs)))
	for _, run := range runs {
		w.String(run[0].Producer)
		w.Count(len(run))
		for _, m := range run {
			if !pace(workElement + len(m.Producer) + len(m.IID)) {
				return
			}
			w.String(m.IID)
			w.buffer = appendNumbers(w.buffer, m.ID.Millis, m.ID.Seq)
		}
	}
	w.buffer = appendNumbers(w.buffer, uint64(s.Window.Added), uint64(s.Window.Duplicates))
}

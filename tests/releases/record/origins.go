package main

import (
	"time"

	"diskv/internal/state/origin"
)

// recordOrigins logs the commands of three members, with late copies, gaps and restarts.
func recordOrigins(r *recorder) {
	table := r.machine.Store.Origins()
	for step := range 3000 {
		member := r.random.IntN(3)
		e := &table[member]
		h := origin.Head{Kind: origin.Command, Origin: e.ID, Number: e.Last + 1, Seen: r.next.Number - uint64(1+r.random.IntN(2))}
		body := r.encode(r.draw())
		switch kind := r.random.IntN(100); {
		case e.ID == 0 || kind == 0:
			h.Kind, h.Origin, h.Number, body = origin.Register, origin.ID(1+step), uint64(member), nil
		case kind < 5:
			h.Kind, body = origin.Refusal, []byte("-ERR refused\r\n")
		case kind < 10:
			h.Kind, body = origin.Void, nil
		case kind < 15:
			h.Kind, body = origin.Fence, nil
		case kind < 25:
			h.Kind, h.Seen = origin.Attempt, e.Fence+uint64(r.random.IntN(2))
		case kind < 35:
			h.Kind, body = origin.Whole, r.upload(e.ID, uint64(step), body)
		case kind < 45:
			h.Number = e.Last + uint64(2*r.random.IntN(2))
		}
		r.apply(h.Append(nil, body))
		if r.oneIn(3) {
			r.pass(time.Millisecond)
		}
	}
	r.image()
}

// upload logs a command in pieces, of which some get lost. It returns the body of the Whole.
func (r *recorder) upload(id origin.ID, number uint64, command []byte) []byte {
	const pieceBytes = 32
	r.apply(origin.Head{Kind: origin.Upload, Origin: id, Number: number, Seen: uint64(len(command))}.Append(nil, nil))
	for at := 0; at < len(command); at += pieceBytes {
		if !r.oneIn(30) {
			r.apply(origin.Head{Kind: origin.Piece, Origin: id, Number: number, Seen: uint64(at)}.Append(nil, command[at:min(at+pieceBytes, len(command))]))
		}
		if r.oneIn(40) {
			r.image()
		}
	}
	return origin.Ending{Upload: number}.Append(nil)
}

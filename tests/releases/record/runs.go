package main

import (
	"slices"
	"time"

	"diskv/internal/state/clienttag"
	"diskv/internal/state/origin"
	"diskv/kv"
)

// recordRuns logs runs with all terms, with steps that the leader has refused, and with late copies and gaps.
func recordRuns(r *recorder) {
	const id = 7
	r.apply(origin.Head{Kind: origin.Register, Origin: id}.Append(nil, nil))
	member := &r.machine.Store.Origins()[0]
	next := func() origin.Head { return origin.Head{Origin: id, Number: member.Last + 1, Seen: r.next.Number - 1} }

	r.do("SETRANGE page 999 x")
	bounded := r.run(next(), &origin.Terms{Counted: true, Bound: 100}, words("INCR n"), words("GETEX page"), words("DEL page"), words("INCR n"))
	for i, prefix := range []string{":1", "$1000", kv.SentBack, ""} {
		r.expectEntry(prefix, bounded[i])
	}
	r.pass(time.Millisecond)

	for range 500 {
		terms := origin.Terms{Ordered: r.oneIn(2), Counted: r.oneIn(2), Bound: uint32(r.random.IntN(200))}
		if r.oneIn(2) {
			terms.Client = clienttag.New("192.0.2.1:40000", "worker")
		}
		head := next()
		if r.oneIn(10) {
			head.Number = member.Last + uint64(2*r.random.IntN(2))
		}
		commands := make([][][]byte, 1+r.random.IntN(8))
		for i := range commands {
			commands[i] = r.draw()
		}
		for _, entry := range r.run(head, &terms, commands...) {
			if r.oneIn(20) {
				entry = origin.Refuse(entry, []byte("-ERR refused\r\n"), r.oneIn(2))
			}
			r.apply(entry)
		}
		if r.oneIn(3) {
			r.pass(time.Millisecond)
		}
		if r.oneIn(100) {
			r.image()
		}
	}
}

// run returns the entries of a run.
func (r *recorder) run(head origin.Head, terms *origin.Terms, commands ...[][]byte) [][]byte {
	var encoded [][]byte
	for _, args := range commands {
		encoded = append(encoded, r.encode(args))
	}
	bundle := origin.NewBundle(terms, encoded)
	bundle.SetHead(head)
	return slices.Collect(bundle.Entries())
}

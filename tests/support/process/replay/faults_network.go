package replay

import (
	"time"

	"diskv/tests/support/process"
)

var (
	intact  = process.Condition{}
	cut     = process.Condition{Cut: true}
	refused = process.Condition{Refused: true}
)

// disturb changes the links from the members to all others, and back, for a time.
func (in *injection) disturb(out, back process.Condition, d time.Duration) {
	var ids []int
	for _, m := range in.members {
		ids = append(ids, m.Index)
	}
	in.must(in.group.SetLinks(ids, out, back))
	in.sleep(d)
	in.must(in.group.SetLinks(ids, intact, intact))
}

// partition cuts the links. Messages in transit arrive after the fault.
func partition(in *injection) {
	in.describe("isolated for %v", in.Lasts)
	in.disturb(cut, cut, in.Lasts)
}

func cutOneWay(in *injection) {
	if in.random.IntN(2) == 0 {
		in.describe("cannot send for %v", in.Lasts)
		in.disturb(cut, intact, in.Lasts)
	} else {
		in.describe("cannot receive for %v", in.Lasts)
		in.disturb(intact, cut, in.Lasts)
	}
}

func delay(in *injection) {
	c := process.Condition{Delay: in.millis(50, 500)}
	in.describe("messages are up to %v late for %v", c.Delay, in.Lasts)
	in.disturb(c, c, in.Lasts)
}

func disorder(in *injection) {
	c := process.Condition{
		Delay: in.millis(5, 200), Reorder: true, Loss: 0.02 + 0.2*in.random.Float64(), Duplicate: 0.2 * in.random.Float64(),
	}
	in.describe("%.0f%% of messages lost, %.0f%% duplicated, all up to %v late, for %v", 100*c.Loss, 100*c.Duplicate, c.Delay, in.Lasts)
	in.disturb(c, c, in.Lasts)
}

func flap(in *injection) {
	const every = 100 * time.Millisecond
	in.describe("connections break and return every %v for %v", every, in.Lasts)
	for range in.Lasts / (2 * every) {
		in.disturb(refused, refused, every)
		in.sleep(every)
	}
}

func disconnect(in *injection) {
	in.describe("connections are reset and refused for %v", in.Lasts)
	in.disturb(refused, refused, in.Lasts)
}

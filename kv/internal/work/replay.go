package work

import "diskv/kv/internal/paged"

// The prices of feature levels 0.1 and 0.2.
var (
	firstPrices = Prices{
		Command: Command, Arg: Arg, Again: Again, Seek: Seek, Edit: Edit, Step: Step,
		Pages: 2 * paged.PageBytes, Scanned: 3, Registers: 24 << 10, Zeros: 4 << 10,
		Vacate: 768 << 10, Draw: 1 << 20,
		replyHalves: 2 * Reply,
	}
	secondPrices = Prices{
		Command: 192, Arg: 24, Again: 160, Seek: 512, Edit: 1 << 10, Step: 16,
		Pages: 2 * paged.PageBytes, Scanned: 3, Registers: 24 << 10, Zeros: 4 << 10,
		Vacate: 768 << 10, Draw: 1 << 20,
		replyHalves: 1,
	}
)

// For returns the budget of feature level 0.1 for values of up to maxValue bytes.
// It is always enough to replace one value and to return the old one.
func For(maxValue int) Budget { return Of(max(MinBudget, (1+Reply)*maxValue+1<<20)) }

// findAtFirst is [Budget.Find] at feature level 0.1, where only the last argument counts as recent.
func (l *lookups) findAtFirst(key []byte) int {
	again := len(key) > 0 && len(l.last) == len(key) && &l.last[0] == &key[0]
	l.last = key
	if again {
		return Again + len(key)
	}
	return Key + len(key)
}

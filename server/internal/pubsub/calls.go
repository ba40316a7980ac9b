package pubsub

import (
	"slices"
	"sync"
	"time"
)

// Calls follows the batches of a member that are under way with counts of subscribers. Any goroutine may use it.
//
// A script gets its counts before it has its place in the log. If a SUBSCRIBE returned meanwhile, the script could see a later
// write of that subscriber, and still count 0. So a subscription is confirmed only after the earlier calls of all members have ended.
// It does not wait for a call that stands still, as during an election.
//
// Meanwhile the subscriber gets all messages, also those of scripts that have not counted it. Withholding these would leave gaps between
// the messages of one publisher, because the members learn of a subscriber at different moments.
type Calls struct {
	mu     sync.Mutex
	open   int      // calls that have begun since the last fence
	fences []*fence // the oldest first
	passed uint64   // the number of the fences that are gone
}

// fence waits for its own calls, and for all earlier fences.
type fence struct {
	open  int
	then  []func()
	timer *time.Timer
}

// A Call names the fence that follows its start, counted from 1. The zero value is no call.
type Call uint64

// callPatience is the longest wait of a fence. It is shorter than the wait for a silent member.
const callPatience = patience / 2

// Begin notes a call, which must take its counts afterwards. It never blocks.
func (c *Calls) Begin() Call {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.open++
	return Call(c.passed + uint64(len(c.fences)) + 1)
}

// End notes that a call has its result. It never blocks.
func (c *Calls) End(call Call) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if uint64(call) <= c.passed {
		return
	}
	if i := int(uint64(call) - c.passed - 1); i < len(c.fences) {
		c.fences[i].open--
	} else {
		c.open--
	}
	c.pass()
}

// AfterPresent starts a function in a new goroutine when the present calls have ended. Without such calls it drops the function, and returns false.
func (c *Calls) AfterPresent(then func()) (waits bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open > 0 {
		f := &fence{open: c.open}
		f.timer = time.AfterFunc(callPatience, func() { c.giveUp(f) })
		c.fences = append(c.fences, f)
		c.open = 0
	}
	if len(c.fences) == 0 {
		return false
	}
	last := c.fences[len(c.fences)-1]
	last.then = append(last.then, then)
	return true
}

// AwaitPresent waits until the present calls have ended.
func (c *Calls) AwaitPresent() {
	ended := make(chan struct{})
	if waits := c.AfterPresent(func() { close(ended) }); waits {
		<-ended
	}
}

func (c *Calls) giveUp(f *fence) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f.open = 0
	c.pass()
}

// pass removes the first fences that wait for nothing. The caller holds mu.
func (c *Calls) pass() {
	for len(c.fences) > 0 && c.fences[0].open <= 0 {
		c.fences[0].timer.Stop()
		for _, then := range c.fences[0].then {
			go then()
		}
		c.fences = slices.Delete(c.fences, 0, 1)
		c.passed++
	}
}

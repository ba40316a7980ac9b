package workload

import (
	"fmt"
	"hash/maphash"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"

	"diskv/tests/support/bag"
)

// content is the value of a key.
type content struct {
	text   string
	exists bool
}

// step is the sequential specification of an operation. It reports whether the operation
// can have returned its result for the value c, and returns the next value. An unknown
// result matches any.
func (o *Op) step(c content) (bool, content) {
	known := o.Outcome == OK
	switch o.Verb {
	case Get:
		if known && o.Null && isCached(o.Key) { // evicted
			return true, content{}
		}
		return !known || o.Null == !c.exists && o.Text == c.text, c
	case Put:
		return true, content{o.Arg, true}
	case Append:
		text, n := bag.Of(o.Key).Added(c.text, o.Arg)
		return !known || o.Number == n, content{text, true}
	case Delete:
		return !known || o.Number == 1 == c.exists, content{}
	case Incr:
		n, err := strconv.ParseInt("0"+c.text, 10, 64)
		return err == nil && (!known || o.Number == n+1), content{strconv.FormatInt(n+1, 10), true}
	case Transact:
		results, next := stepTransaction(o.Arg, c)
		return !known || o.Text == results, next
	}
	return false, c
}

var modelSeed = maphash.MakeSeed()

// model describes one key for porcupine.
var model = porcupine.Model{
	Init: func() any { return content{} },
	Step: func(state, input, _ any) (bool, any) {
		ok, next := input.(*Op).step(state.(content))
		return ok, next
	},
	Hash: func(state any) uint64 { return maphash.Comparable(modelSeed, state.(content)) },
	DescribeOperation: func(input, _ any) string {
		return input.(*Op).String()
	},
	DescribeState: func(state any) string {
		if c := state.(content); c.exists {
			return strconv.Quote(c.text)
		}
		return "nothing"
	},
}

// operations converts the operations on a key for porcupine. It omits refused operations,
// and reads without a reply. An operation with an unknown outcome may take effect at any
// later time.
func operations(ops []Op) []porcupine.Operation {
	var out []porcupine.Operation
	for i := range ops {
		o := &ops[i]
		switch {
		case o.Outcome == Refused, o.Outcome == Unknown && o.Verb == Get:
			continue
		case o.Outcome == Unknown:
			out = append(out, porcupine.Operation{ClientId: o.Client, Input: o, Call: int64(o.Call), Return: math.MaxInt64})
		default:
			out = append(out, porcupine.Operation{ClientId: o.Client, Input: o, Call: int64(o.Call), Return: int64(o.Return)})
		}
	}
	return out
}

// Violation is a broken guarantee.
type Violation struct {
	Kind string // such as history, reply or lost data
	Text string
	Ops  []Op // the history of the affected key, if there is one
}

func (v *Violation) Error() string { return v.Kind + ": " + v.Text }

// checkTimeout is porcupine's time limit for one key.
const checkTimeout = 2 * time.Minute

// Check checks all operations on one key. A check that exceeds its time limit is a violation
// of the kind undecided.
func Check(ops []Op) *Violation {
	ops = slices.Clone(ops)
	slices.SortStableFunc(ops, func(a, b Op) int { return int(a.Call - b.Call) })
	var kind, text string
	switch {
	case len(ops) == 0:
	case isQueue(ops[0].Key):
		kind, text = checkJobs(ops)
	case isPipeline(ops[0].Key):
		kind, text = "pipeline", checkPipeline(ops)
	default:
		kind, text = checkLinearizable(ops)
	}
	if text == "" {
		return nil
	}
	return &Violation{kind, "key " + ops[0].Key + ": " + text, ops}
}

func checkLinearizable(ops []Op) (kind, text string) {
	if text := checkMarks(ops); text != "" {
		return "history", text
	}
	switch porcupine.CheckOperationsTimeout(model, operations(ops), checkTimeout) {
	case porcupine.Illegal:
		return "history", "the history is not linearizable"
	case porcupine.Unknown:
		return "undecided", "the check did not finish in time"
	default:
		return "", ""
	}
}

// lastAudit returns the last successful read of a closed key, or nil.
func lastAudit(ops []Op) *Op {
	for i, o := range slices.Backward(ops) {
		if o.Client == Auditor && o.Verb == Get && o.Outcome == OK {
			return &ops[i]
		}
	}
	return nil
}

// marks splits the value of a bag.
func marks(text string) []string {
	all := strings.SplitAfter(text, markEnd)
	return slices.DeleteFunc(all, func(mark string) bool { return mark == "" })
}

// checkMarks checks the last read of a key that has only appends. Each acknowledged append
// must occur once in the value, and each one with an unknown outcome at most once. A
// refused append must not occur.
func checkMarks(ops []Op) string {
	last := -1
	for i := range ops {
		switch o := &ops[i]; {
		case o.Verb == Get && o.Outcome == OK:
			last = i
		case o.Verb != Append && o.Verb != Get:
			return ""
		}
	}
	if last < 0 {
		return ""
	}
	read := &ops[last]
	text := markEnd + strings.ReplaceAll(read.Text, markEnd, markEnd+markEnd)
	for i := range ops {
		o := &ops[i]
		if o.Verb != Append {
			continue
		}
		n := strings.Count(text, markEnd+o.Arg)
		switch {
		case n > 1:
			return fmt.Sprintf("%q was appended once and is there %d times", o.Arg, n)
		case n == 1 && o.Outcome == Refused:
			return fmt.Sprintf("the append of %q was refused, and it is there", o.Arg)
		case n == 0 && o.Outcome == OK && o.Return < read.Call:
			return fmt.Sprintf("the append of %q was acknowledged, and it is not there later", o.Arg)
		}
	}
	return ""
}

// markEnd is the last character of every appended string, and occurs nowhere else in it.
const markEnd = ";"

// HasPicture reports whether porcupine has a model of the violated history.
func (v *Violation) HasPicture() bool {
	return len(v.Ops) > 0 && !isQueue(v.Ops[0].Key) && !isPipeline(v.Ops[0].Key)
}

// WritePicture writes porcupine's visualisation of the history as an HTML page.
func (v *Violation) WritePicture(path string) error {
	_, info := porcupine.CheckOperationsVerbose(model, operations(v.Ops), 30*time.Second)
	return porcupine.VisualizePath(model, info, path)
}

// Details describes the violation with all operations of the key.
func (v *Violation) Details() string {
	var b strings.Builder
	fmt.Fprintln(&b, v)
	for i := range v.Ops {
		o := &v.Ops[i]
		fmt.Fprintf(&b, "  client %-4d %12.6f to %12.6f s  %v\n", o.Client, o.Call.Seconds(), o.Return.Seconds(), o)
	}
	return b.String()
}

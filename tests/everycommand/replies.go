package everycommand

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"diskv/internal/redis/resp"
)

// comparison says how far the replies of two servers may differ.
type comparison struct {
	command *command
	elapsed time.Duration // between the first command at one server and the last one at the other
}

// leastTime is below each date and duration in words.go and kinds.go, in seconds too, and above each count.
const leastTime = 1_000_000

// clockFields are the fields of replies that may be small, although they depend on the clock.
var clockFields = []string{"idle", "inactive"}

var digits = regexp.MustCompile(`\d+`)

func (c comparison) allEqual(want, got []resp.Value) bool {
	if len(want) != len(got) {
		return false
	}
	for i := range want {
		ofTheClock := i > 0 && slices.Contains(clockFields, string(want[i-1].Str))
		if ofTheClock && c.closeInTime(want[i].Int, got[i].Int) {
			continue
		}
		if !c.equal(want[i], got[i]) {
			return false
		}
	}
	return true
}

func (c comparison) equal(want, got resp.Value) bool {
	switch {
	case want.Kind != got.Kind || len(want.Elems) != len(got.Elems):
		return false
	case len(want.Elems) > 0:
		return c.allEqual(want.Elems, got.Elems)
	case listed(ofTheMember, c.command) && want.Kind != resp.KindError:
		return true
	case listed(byChance, c.command):
		return want.Int == got.Int && digits.ReplaceAllString(string(want.Str), "0") == digits.ReplaceAllString(string(got.Str), "0")
	case want.Int >= leastTime:
		return c.closeInTime(want.Int, got.Int)
	case timeOfID(want) >= leastTime:
		return c.closeInTime(timeOfID(want), timeOfID(got))
	}
	return want.Int == got.Int && string(want.Str) == string(got.Str)
}

func (c comparison) closeInTime(want, got int64) bool {
	return max(want-got, got-want) <= c.elapsed.Milliseconds()+1
}

// timeOfID returns the time in the ID of a stream entry, or 0.
func timeOfID(v resp.Value) int64 {
	before, isID := strings.CutSuffix(string(v.Str), "-0")
	if !isID {
		return 0
	}
	ms, _ := strconv.ParseInt(before, 10, 64)
	return ms
}

// show returns replies in one line.
func show(replies ...resp.Value) string {
	var all []string
	for _, v := range replies {
		switch {
		case v.Kind == resp.KindInt:
			all = append(all, strconv.FormatInt(v.Int, 10))
		case len(v.Elems) > 0:
			all = append(all, fmt.Sprintf("%c[%s]", v.Kind, show(v.Elems...)))
		default:
			all = append(all, fmt.Sprintf("%c%.200q", v.Kind, v.Str))
		}
	}
	return strings.Join(all, " ")
}

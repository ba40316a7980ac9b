package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/history"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
	"diskv/tests/support/seed"
	"diskv/tests/support/size"
	"diskv/tests/support/workload"
)

// The model is the data as clients read it. After each step a script reads all keys, and sets a marker, which gives
// that reading a place in the log. The changes of the history, applied in order, must lead from each reading to the next.
const readAll = `
local all = {}
local readers = {string = {'GET'}, hash = {'HGETALL'}, list = {'LRANGE', 0, -1}, set = {'SMEMBERS'}, zset = {'ZRANGE', 0, -1, 'WITHSCORES'}, stream = {'XRANGE', '-', '+'}}
for db = 0, ARGV[1] - 1 do
	redis.call('SELECT', db)
	for i = 2, #ARGV do
		local kind = redis.call('TYPE', ARGV[i]).ok
		if kind ~= 'none' then
			local v, elements = redis.call(readers[kind][1], ARGV[i], unpack(readers[kind], 2)), {kind}
			if kind == 'string' then v = {v} end
			for j = 1, #v, (kind == 'hash' or kind == 'zset') and 2 or 1 do
				if kind == 'hash' then table.insert(elements, v[j] .. ' ' .. v[j + 1])
				elseif kind == 'zset' then table.insert(elements, v[j + 1] .. ' ' .. v[j])
				elseif kind == 'stream' then table.insert(elements, 'entry ' .. v[j][1] .. ' ' .. table.concat(v[j][2], ' '))
				else table.insert(elements, v[j]) end
			end
			all[db .. ' ' .. ARGV[i]] = {words = elements, deadline = math.max(redis.call('PEXPIRETIME', ARGV[i]), 0)}
		end
	end
end
redis.call('SELECT', 15)
redis.call('SET', 'marker', 'x')
return cjson.encode(all)`

// reading is a key as the script has read it.
type reading struct {
	Words    []string // the type, and then the elements
	Deadline float64
}

// told is a line of history --json.
type told struct {
	Slot                              uint64
	Write, User, Client, Command, Key string
	Cause                             string
	Time                              time.Time
	DB                                int
	Group                             uint64
	Before, After                     json.RawMessage
	BeforeDeadline                    int64 `json:"before_expires_ms"`
	AfterDeadline                     int64 `json:"after_expires_ms"`
	Unconfirmed                       bool
}

func toldBy(t *testing.T, args ...string) (changes []told) {
	t.Helper()
	r := call("", append([]string{"history", "--json"}, args...)...)
	require.Zero(t, r.status, r.stderr)
	for line := range strings.Lines(r.stdout) {
		var c told
		require.NoError(t, json.Unmarshal([]byte(line), &c), line)
		changes = append(changes, c)
	}
	return changes
}

// folded is a key as the history so far has left it.
type folded struct {
	kind     string
	elements map[string][]time.Time // the deadline of each copy, or zero
	deadline int64
}

// sideOf decodes "before" or "after". It omits the rows of a stream that XRANGE does not show.
func sideOf(t *testing.T, raw json.RawMessage) (kind string, elements [][]string) {
	t.Helper()
	var text *string
	if json.Unmarshal(raw, &text) == nil {
		if text == nil {
			return "", nil
		}
		return "string", [][]string{{*text}}
	}
	var c struct {
		Type     string
		Elements [][]string
	}
	require.NoError(t, json.Unmarshal(raw, &c))
	return c.Type, slices.DeleteFunc(c.Elements, func(e []string) bool { return c.Type == "stream" && e[0] != "entry" })
}

func splitDeadline(element []string) (text string, deadline time.Time) {
	if len(element) == 4 && element[2] == "until" {
		deadline, _ = time.Parse(history.TimeLayout, element[3])
		element = element[:2]
	}
	return strings.Join(element, " "), deadline
}

// slack covers the drift between log time and dates.
const slack = time.Second

// fold applies a change, which must begin where the last one has ended.
func fold(t *testing.T, state map[string]*folded, c *told) {
	t.Helper()
	name := fmt.Sprint(c.DB, " ", c.Key)
	key := cmp.Or(state[name], &folded{elements: map[string][]time.Time{}})
	kind, removed := sideOf(t, c.Before)
	require.Equal(t, key.kind, kind, "%s %s", c.Write, name)
	require.InDelta(t, key.deadline, c.BeforeDeadline, float64(slack.Milliseconds()), "%s %s", c.Write, name)
	for _, e := range removed {
		text, _ := splitDeadline(e)
		require.NotEmpty(t, key.elements[text], "%s removes %q from %s", c.Write, text, name)
		key.elements[text] = key.elements[text][1:]
		if len(key.elements[text]) == 0 {
			delete(key.elements, text)
		}
	}
	next, added := sideOf(t, c.After)
	if next != kind {
		require.Empty(t, key.elements, "%s %s", c.Write, name)
	}
	for _, e := range added {
		text, deadline := splitDeadline(e)
		key.elements[text] = append(key.elements[text], deadline)
	}
	key.kind, key.deadline = next, c.AfterDeadline
	state[name] = key
}

// requireRead compares the state with a reading at a time. An expired key or field may await its removal.
func requireRead(t *testing.T, state map[string]*folded, read map[string]reading, at time.Time) {
	t.Helper()
	for name := range read {
		require.Contains(t, state, name)
	}
	for name, key := range state {
		r, present := read[name]
		if !present && key.deadline != 0 && time.UnixMilli(key.deadline).Before(at.Add(slack)) {
			continue
		}
		unseen := map[string]int{}
		if present {
			require.Equal(t, r.Words[0], key.kind, name)
			require.InDelta(t, r.Deadline, key.deadline, float64(slack.Milliseconds()), name)
			for _, text := range r.Words[1:] {
				unseen[text]++
			}
		}
		for text, copies := range key.elements {
			expired := unseen[text] == 0 && !copies[0].IsZero() && copies[0].Before(at.Add(slack))
			if !expired && unseen[text] != len(copies) {
				require.Failf(t, "history and client differ", "%s has %q %d times, not %d", name, text, unseen[text], len(copies))
			}
			delete(unseen, text)
		}
		require.Empty(t, unseen, name)
	}
}

func TestHistoryAgreesWithWhatClientsRead(t *testing.T) {
	t.Parallel()
	for n := range seed.Range(t, size.Pick[uint64](1, 2)) {
		bubble.Run(t, fmt.Sprint("seed ", n), func(t *testing.T) { compareWithModel(t, n) })
	}
}

func compareWithModel(t *testing.T, n uint64) {
	t.Helper()
	const databases, steps = 3, 150
	g := inproc.Start(t, 1, keepsItsLog)
	reader, writer := dialed(t, g.Addrs[0]), dialed(t, g.Addrs[0])
	require.Equal(t, "OK", do(t, reader, "ACL SETUSER ada on >secret +@all ~*"))
	require.Equal(t, "OK", do(t, writer, "AUTH ada secret"))
	generator := workload.New(n, workload.Options{Databases: databases, Lifetimes: []int{1, 3, 10, 3_600_000}})
	var readings []map[string]reading
	var sent []string
	for i := range steps {
		step := generator.Next()
		require.Equal(t, "OK", do(t, writer, fmt.Sprint("SELECT ", step.DB)))
		for _, command := range step.Commands {
			_, _ = writer.Do(command...) // some fail, as for a wrong type
		}
		sent = append(sent, step.Commands[0][0])
		time.Sleep(time.Duration(i%3) * time.Millisecond)
		v, err := reader.Do(append([]string{"EVAL", readAll, "0", strconv.Itoa(databases)}, workload.Keys...)...)
		require.NoError(t, err)
		readings = append(readings, nil)
		require.NoError(t, json.Unmarshal(v.Str, &readings[i]), string(v.Str))
	}
	g.Stop(0)

	all := toldBy(t, g.Options[0].Dir)
	state, step, causes := map[string]*folded{}, 0, map[string]bool{}
	for _, c := range all {
		causes[c.Cause] = true
		switch {
		case c.Key == "marker" && c.User == "default":
			requireRead(t, state, readings[step], c.Time)
			step++
			continue
		case c.Key == "marker": // flushed
			continue
		case c.Cause == "expiry":
			require.Empty(t, c.User)
		default:
			require.Equal(t, "ada", c.User, c.Write)
			require.Equal(t, sent[step], strings.Fields(c.Command)[0], c.Write)
		}
		fold(t, state, &c)
	}
	require.Equal(t, steps, step)
	require.Equal(t, map[string]bool{"client": true, "expiry": true}, causes)

	// A filter only leaves changes out, although --key takes another way through a flush.
	middle := all[len(all)/2]
	for filter, keeps := range map[string]func(c told) bool{
		"--key s:1":                                         func(c told) bool { return c.Key == "s:1" },
		"--prefix h: --db 1 --by ada":                       func(c told) bool { return c.Key[:2] == "h:" && c.DB == 1 && c.User == "ada" },
		fmt.Sprint("--until ", middle.Slot):                 func(c told) bool { return c.Slot <= middle.Slot },
		"--since " + middle.Time.Format(history.TimeLayout): func(c told) bool { return !c.Time.Before(middle.Time) },
	} {
		want := slices.DeleteFunc(slices.Clone(all), func(c told) bool { return !keeps(c) })
		require.Equal(t, want, toldBy(t, append(strings.Fields(filter), g.Options[0].Dir)...), filter)
	}
}

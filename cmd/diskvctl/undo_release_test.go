//go:build !e2e

package main

import (
	"bytes"
	"compress/gzip"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/cmd/diskvctl/internal/undo"
	"diskv/cmd/internal/history"
	"diskv/tests/support/bubble"
	"diskv/tests/support/size"
)

// The plans of release 0.6 for 2,000 random histories are recorded. A history has a line, and each set of flags a word in it, with
// a letter for each key: restore, merge, delete, conflict, expired, or a dot for none of these. A capital loses later writes.

var recordPlans = flag.Bool("record-plans", false, "record the plans of undo; only for the code of release 0.6")

const (
	recordedPlans                 = "testdata/undo/plans-0.6.txt.gz"
	planScenes, historiesPerScene = 20, 100
)

// planFlags has the valid sets of flags. Each is planned for all keys, and for those with the prefix in:.
var planFlags = []undo.Options{
	{}, {Partial: true}, {Force: true}, {Overwrite: true}, {Overwrite: true, Partial: true}, {Into: "old:"},
	{Merge: true}, {Merge: true, Partial: true}, {Merge: true, Force: true}, {Merge: true, Force: true, Partial: true},
}

// randomWrites has the writes for each kind of history. A, B and C stand for different keys, Q and R for queues, and # for a new number.
var randomWrites = []struct{ setup, writes []string }{
	{[]string{"MSET A v# B v# C v# D v#"}, []string{
		"SET A v#", "DEL A", "DEL A B", "RENAME A B", "COPY A B REPLACE", "APPEND A +#", "MSET A v# B v#", "COPY A B REPLACE|DEL A", "PEXPIRE A 9000000",
	}},
	{[]string{"RPUSH A e# e#", "RPUSH B e# e#", "RPUSH C e#"}, []string{
		"RPUSH A e#", "RPUSH A e#", "LPOP A", "DEL A", "DEL A B", "RENAME A B", "LMOVE A B LEFT RIGHT", "LTRIM A 0 0", "COPY A B REPLACE", "DEL A|LTRIM B 0 0", "RPUSH A e#|RPUSH B e#",
	}},
	{[]string{"HSET A n 100 f v#", "HSET B n 100 g v#", "HSET C n 100"}, []string{
		"HSET A f v#", "HSET A f# v", "HDEL A f", "DEL A", "RENAME A B", "HINCRBY A n -7|HINCRBY B n 7", "HDEL A f|HINCRBY A n 1", "DEL A|HDEL B n",
	}},
	{[]string{"ZADD A 1 x 2 e#", "ZADD B 3 y 4 e#", "SADD C x e#", "HSET D f v#"}, []string{
		"ZADD A # x", "ZADD A 1 e#", "SADD A e#", "HSET A f v#", "ZREM A x", "DEL A", "DEL A|DEL B|DEL C", "ZUNIONSTORE A 2 B C", "RENAME A B",
	}},
	{[]string{"MSET Q:id 1 R:id 1", "HSET Q:meta v 1", "HSET R:meta v 1", "HSET Q:1 data #", "LPUSH R:wait 1", "ZADD Q:waiting-children 1 1", "SADD Q:1:dependencies R:1"}, []string{
		"DEL Q:id Q:meta Q:1 Q:wait Q:waiting-children Q:1:dependencies R:id R:meta R:1 R:wait R:waiting-children R:1:dependencies",
		"DEL Q:id Q:meta Q:1 Q:wait", "DEL Q:1|DEL Q:wait", "INCR Q:id|HSET Q:1 data #|LPUSH Q:wait 1", "INCR Q:id", "HSET Q:1 seen #", "RPOP Q:wait", "RENAME Q:wait A",
	}},
}

// randomHistory has a few keys of its own, so that many histories share a server and a plan.
type randomHistory struct {
	random *rand.Rand
	kind   int
	keys   []string
	queues []string
	made   int
	told   []string
}

func newRandomHistory(n int) *randomHistory {
	h := &randomHistory{random: rand.New(rand.NewPCG(uint64(n), 0)), kind: n % len(randomWrites)}
	for _, name := range []string{"in:%d:a", "in:%d:b", "in:%d:c", "out:%d:d"} {
		h.keys = append(h.keys, fmt.Sprintf(name, n))
	}
	h.queues = []string{fmt.Sprintf("in:%d:q", n), fmt.Sprintf("in:%d:r", n)}
	return h
}

// allKeys returns the keys that the history may write.
func (h *randomHistory) allKeys() []string {
	keys := slices.Clone(h.keys)
	if h.kind != len(randomWrites)-1 {
		return keys
	}
	for _, queue := range h.queues {
		for _, part := range []string{"id", "meta", "1", "wait", "waiting-children", "1:dependencies"} {
			keys = append(keys, queue+":"+part)
		}
	}
	return keys
}

// send sends a write, whose commands may fail.
func (h *randomHistory) send(c plainConn, who, write string, keys, queues []string) {
	commands, present := strings.Split(write, "|"), map[string]bool{}
	if who == "app" && strings.Contains(write, "DEL") {
		for _, key := range h.allKeys() {
			present[key] = c.do("EXISTS", key) == "1"
		}
	}
	if len(commands) > 1 {
		commands = slices.Concat([]string{"MULTI"}, commands, []string{"EXEC"})
	}
	for _, command := range commands {
		words := strings.Fields(command)
		for i := 1; i < len(words); i++ {
			h.made++
			word := strings.NewReplacer("#", fmt.Sprint(h.made), "Q:", queues[0]+":", "R:", queues[1]+":").Replace(words[i])
			if k := slices.Index([]string{"A", "B", "C", "D"}, word); k >= 0 {
				word = keys[k]
			}
			words[i] = word
			if words[0] == "DEL" && who == "app" && !present[word] { // since 0.8 that is a conflict, which has its own story
				words[i] = "absent"
			}
		}
		h.told = append(h.told, who+": "+strings.Join(words, " "))
		c.do(words...)
	}
}

// proceed sends some random writes, of which about half are mistakes.
func (h *randomHistory) proceed(app, culprit plainConn) {
	for range 1 + h.random.IntN(4) {
		keys, queues := slices.Clone(h.keys), slices.Clone(h.queues)
		h.random.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
		h.random.Shuffle(len(queues), func(i, j int) { queues[i], queues[j] = queues[j], queues[i] })
		writes := randomWrites[h.kind].writes
		write := writes[h.random.IntN(len(writes))]
		if h.random.IntN(2) == 0 {
			h.send(app, "app", write, keys, queues)
		} else {
			h.send(culprit, "mistake", write, keys, queues)
		}
	}
}

// plannedLetters returns the letter of each key in a plan.
func (s *scene) plannedLetters(o undo.Options, prefixes []string) map[string]string {
	t, letters, overwritten := s.t, map[string]string{}, map[string]bool{}
	source, err := history.Open(t.Context(), s.from, history.Access{})
	require.NoError(t, err)
	o.Selection = &history.Selection{First: history.Position{Slot: 1}, Clients: []string{"culprit"}, Prefixes: prefixes}
	o.Timeout = patience
	o.End = undo.Left
	o.Found = func(f undo.Finding) {
		key := strings.TrimPrefix(string(f.Key), o.Into)
		if f.Kind == undo.Conflict || f.Kind == undo.Expired {
			letters[key] = string(f.Kind[:1])
		}
		overwritten[key] = overwritten[key] || f.Kind == undo.Overwritten
	}
	u, err := undo.Select(t.Context(), openClient(t, s.Group), source, o)
	require.NoError(t, err)
	if _, err := u.Plan(t.Context()); err != nil {
		require.ErrorIs(t, err, undo.ErrMixesJobs)
	}
	for step := range u.Steps() {
		letters[strings.TrimPrefix(string(step.Key), o.Into)] = step.Action[:1]
	}
	for key, letter := range letters {
		if overwritten[key] {
			letters[key] = strings.ToUpper(letter)
		}
	}
	return letters
}

// planScene plays the histories of a scene, and returns them with their lines. Every other scene has an earlier undo.
func planScene(t *testing.T, scene int) (histories []*randomHistory, lines [][]string) {
	t.Helper()
	s := newScene(t)
	culprit := dialPlain(t, s.Addrs[0])
	culprit.send("CLIENT SETNAME culprit")
	for i := range historiesPerScene {
		h := newRandomHistory(scene*historiesPerScene + i)
		for _, write := range randomWrites[h.kind].setup {
			h.send(s.plainConn, "app", write, h.keys, h.queues)
		}
		h.proceed(s.plainConn, culprit)
		histories = append(histories, h)
	}
	if scene%2 == 1 {
		flags := [][]string{{"--merge", "--force", "--end", "left"}, nil}[scene/2%2]
		got := s.undo([]string{"--since", "1", "--client", "culprit", "--yes"}, flags...)
		require.Contains(t, []int{0, exitDifferent}, got.status, got.stderr)
	}
	for _, h := range histories {
		h.told = append(h.told, "-")
		h.proceed(s.plainConn, culprit)
	}
	culprit.send("SET in:last 1")    // since 0.8, a DEL of an absent key behind the last selected write is a conflict
	s.send("SET end 1", "SET end 2") // the directory has all earlier writes as chosen
	lines = make([][]string, len(histories))
	for _, prefixes := range [][]string{nil, {"in:"}} {
		for _, o := range planFlags {
			letters := s.plannedLetters(o, prefixes)
			for i, h := range histories {
				var word strings.Builder
				for _, key := range h.allKeys() {
					word.WriteString((letters[key] + ".")[:1])
				}
				lines[i] = append(lines[i], word.String())
			}
		}
	}
	return histories, lines
}

func TestUndoPlansAsRelease06Did(t *testing.T) {
	t.Parallel()
	if *recordPlans {
		recordAllPlans(t)
	}
	file, err := os.ReadFile(recordedPlans)
	require.NoError(t, err)
	unpacked, err := gzip.NewReader(bytes.NewReader(file))
	require.NoError(t, err)
	text, err := io.ReadAll(unpacked)
	require.NoError(t, err)
	recorded := strings.Split(string(text), "\n")
	for scene := range size.Pick(2, planScenes) {
		bubble.Test(t, func(t *testing.T) {
			histories, lines := planScene(t, scene)
			for i, h := range histories {
				for k, old := range strings.Fields(recorded[scene*historiesPerScene+i]) {
					o := planFlags[k%len(planFlags)]
					if got := lines[i][k]; got != old && !holdsQueueDespiteMerge(o, old, got) {
						t.Errorf("word %d of %v is %s, and was %s, after\n%s", k, h.allKeys(), got, old, strings.Join(h.told, "\n"))
						break
					}
				}
			}
		})
	}
}

// holdsQueueDespiteMerge reports whether a word differs only in the way that 0.7 intends. With --merge, 0.6 refused a whole plan if
// a counter of job ids stayed, and planned its queue as if that returned. Now the queue stays, as it does without that flag.
func holdsQueueDespiteMerge(o undo.Options, old, got string) bool {
	const firstCounter, secondCounter = 4, 10
	if !o.Merge || o.Force || len(got) <= secondCounter || got[firstCounter] != 'c' && got[secondCounter] != 'c' {
		return false
	}
	for i := range got {
		if got[i] != old[i] && got[i] != 'c' {
			return false
		}
	}
	return true
}

func recordAllPlans(t *testing.T) {
	t.Helper()
	var file bytes.Buffer
	packed := gzip.NewWriter(&file)
	for scene := range planScenes {
		bubble.Test(t, func(t *testing.T) {
			_, lines := planScene(t, scene)
			for _, words := range lines {
				_, err := fmt.Fprintln(packed, strings.Join(words, " "))
				require.NoError(t, err)
			}
		})
	}
	require.NoError(t, packed.Close())
	require.NoError(t, os.WriteFile(recordedPlans, file.Bytes(), 0o600))
}

package kv_test

import (
	"bytes"
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/redis/rdb"
	"diskv/kv"
	"diskv/tests/support/seed"
	"diskv/tests/support/size"
)

var mutationRounds = flag.Int("kv.rounds", 0, "scripts that TestMutatedCommandsKeepMembersEqual runs; 0: by TEST_SIZE")

var hostileWords = append(strings.Fields(`0 1 -1 2 -2 3 7 63 64 -65 128 129 300 -300 513 4093 16384 131072 524287
	2147483647 -2147483648 4294967295 4294967296 4611686018427387904 -4611686018427387903 9223372036854775807
	-9223372036854775807 -9223372036854775808 18446744073709551615 18446744073709551615-18446744073709551615
	inf -inf nan -0 1e308 -1e308 5e-324 180 -180 85.05112878 -85.05112878 ( (1 [ [5 - + * $ > ~ # #9 *->1 0-0 9-* i64 u63`),
	"", "\x00\x00", "\xff\xff", "\r\n", strings.Repeat("x", 255), strings.Repeat("y", 1025), strings.Repeat("z", 18<<10))

// twins are a live store and one that is often restored, so their trees differ.
type twins struct {
	*rand.Rand
	t              *testing.T
	live, restored *kv.Store
	last           [][]byte
}

// do runs a command three times: undone at its end, undone at a random point, and as usual.
func (w *twins) do(command [][]byte) string {
	const ample = 8 << 20
	w.last = command
	p, refusal := kv.Prepare(command)
	if refusal != nil {
		return string(refusal)
	}
	p.Command.MaxValue = 64 << 10
	both := func(limit int, undo bool) (string, int) {
		reply, work := kv.ApplyWithin(w.live, p.Command, limit, undo)
		again, workAgain := kv.ApplyWithin(w.restored, p.Command, limit, undo)
		require.Equal(w.t, []any{reply, work, w.live.Effects(), w.live.Memory()}, []any{again, workAgain, w.restored.Effects(), w.restored.Memory()})
		return reply, work
	}
	for _, s := range []*kv.Store{w.live, w.restored} {
		s.Begin(s.Slot()+1, epoch+int64(s.Slot())*1e6)
	}
	memory, unsaved := w.live.Memory(), w.live.Counts().Unsaved
	_, work := both(ample, true)
	if both(w.IntN(work+1), true); work > 0 {
		require.Equal(w.t, memory, w.live.Memory())
	}
	reply, _ := both(ample, false)
	requireReply(w.t, []byte(reply))
	p.Reshape([]byte(reply))
	if w.live.Counts().Unsaved != unsaved {
		for _, key := range command[1:min(len(command), 12)] {
			kv.RequireValue(w.t, w.live, key)
		}
	}
	return reply
}

// on runs a line in which @ stands for a key.
func (w *twins) on(key []byte, line string, more ...[]byte) string {
	command := bytes.Fields([]byte(line))
	command[slices.IndexFunc(command, func(word []byte) bool { return word[0] == '@' })] = key
	return w.do(append(command, more...))
}

// grow makes a value large.
func (w *twins) grow(key []byte) {
	step, ok := map[string]string{
		"+hash\r\n":   "r('HSET',k,i,v)",
		"+set\r\n":    "r('SADD',k,v)",
		"+list\r\n":   "r('RPUSH',k,v,'a')",
		"+zset\r\n":   "r('ZADD',k,i%2*i*2^43+i%7,v)",
		"+string\r\n": "r('APPEND',k,v)",
		"+stream\r\n": "r('XADD',k,'*','f',v)r('XREADGROUP','GROUP','g',i%3,'STREAMS',k,'>')",
	}[w.on(key, "TYPE @")]
	if ok {
		script := fmt.Sprintf("local r,k=redis.pcall,KEYS[1] for i=1,%d do local v=i..('v'):rep(%d) %s end", 100+w.IntN(170), w.IntN(2)*w.IntN(600), step)
		w.do([][]byte{[]byte("EVAL"), []byte(script), []byte("1"), key})
	}
}

// reload restores a value from its payload, and then from a damaged one.
func (w *twins) reload(key []byte) {
	const line, footer = "RESTORE @ 0", 10
	if reply := w.on(key, "DUMP @"); reply[0] == '$' {
		payload := read(w.t, []byte(reply)).Str
		require.NotContains(w.t, w.on(key, line, payload, []byte("REPLACE")), "format")
		payload = payload[:len(payload)-footer]
		payload[w.IntN(len(payload))] ^= 1 << w.IntN(8)
		w.on(key, line, rdb.Seal(payload), []byte("REPLACE"))
	}
}

// mutate changes a command with hostile words, its own ones, and those of another command.
func (w *twins) mutate(command, other [][]byte) [][]byte {
	command = slices.Clone(command)
	for n := 1 + w.IntN(2); n > 0 && len(command) > 1; n-- {
		switch i := 1 + w.IntN(len(command)-1); w.IntN(10) {
		case 0:
			command = slices.Delete(command, i, i+1)
		case 1:
			command = append(command, command[i:]...)
		case 2:
			command = append(command, other[w.IntN(len(other)):]...)
		case 3:
			command[i] = command[w.IntN(len(command))]
		case 4:
			command[i] = other[min(1, len(other)-1)]
		default:
			command[max(i, w.IntN(len(command)))] = []byte(hostileWords[w.IntN(len(hostileWords))])
		}
	}
	if w.IntN(8) == 0 {
		return append(bytes.Fields([]byte("EVAL return(redis.pcall(unpack(ARGV))) 0")), command...)
	}
	return command
}

// play runs a script, and mutations of its commands and of those of another script.
func (w *twins) play(script, other golden.Script, large bool) {
	pick := func() [][]byte {
		steps := [][]golden.Step{script.Steps, script.Steps, other.Steps}[w.IntN(3)]
		return args(w.t, steps[w.IntN(len(steps))].Line)
	}
	w.do(args(w.t, "DISKV.SETTINGS notify-keyspace-events KEA"))
	image, want := w.live.Image(), w.live.Digest()
	for i, step := range script.Steps {
		command := args(w.t, step.Line)
		w.do(command)
		if key := command[min(1, len(command)-1)]; large && (i == 0 || w.IntN(8) == 0) {
			w.grow(key)
		} else if w.IntN(8) == 0 {
			w.reload(key)
		}
		for range 4 {
			w.do(w.mutate(command, pick()))
			w.do(w.mutate(pick(), command))
		}
		if w.IntN(8) == 0 || i == len(script.Steps)-1 {
			old, err := restore(records(w.t, image))
			require.NoError(w.t, err)
			require.Equal(w.t, want, old.Digest(), "an image sees no later change")
			image, want, w.restored = w.live.Image(), w.live.Digest(), copyOf(w.t, w.restored)
			require.Equal(w.t, want, w.restored.Digest())
		}
	}
}

func TestMutatedCommandsKeepMembersEqual(t *testing.T) {
	scripts := recordings(t)
	rounds := cmp.Or(*mutationRounds, size.Pick(20, 80))
	for round := range rounds {
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			w := twins{Rand: rand.New(rand.NewPCG(seed.Of(t), uint64(round))), t: t, live: kv.New(), restored: kv.New()}
			defer func() { t.Logf("the last command was %.60q", w.last) }()
			w.play(scripts[round%len(scripts)], scripts[w.IntN(len(scripts))], round/len(scripts)%2 == 0)
		})
	}
}

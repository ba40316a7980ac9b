package kv

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"diskv/internal/redis/script"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/program"
	"diskv/kv/internal/request"
	"diskv/kv/internal/value"
	"diskv/kv/internal/work"
	"diskv/shard"
	"diskv/tests/support/size"
)

const (
	largest  = 8 << 20         // the default of --max-value-bytes
	longest  = largest + 1<<20 // size of a command in bytes
	mostArgs = command.MaxArgs - 1

	endless       = "while true do redis.pcall(unpack(ARGV)) end"
	manyFunctions = "#!lua name=l\nfor i=1,1000 do redis.register_function('f'..i, function() end) end"
)

// costliest has the most expensive arguments for each command. The store has
// the largest value at {a}v and {a}w, numbers with thousands of digits at {a}f,
// and values of one byte at {a}0, {a}1, ...
var costliest = attackTable{
	"append":                  {words("{a}v x"), words("{a}new $half")},
	"cluster|countkeysinslot": {words("$slot")},
	"cluster|getkeysinslot":   {words("$slot 1000000000")},
	"copy":                    {words("{a}v {a}w REPLACE")},
	"dbsize":                  {words("")},
	"decr":                    {words("{a}1")},
	"decrby":                  {words("{a}1 9")},
	"del":                     {distinct(15 << 11), distinct(mostArgs)},
	"delifeq":                 {words("{a}v $value")},
	"diskv.settings":          {words("notify-keyspace-events KEA")},
	"diskv.feed":              {words("seed")},
	"diskv.messages":          {words("publish a $value")},
	"diskv.follow":            {words("127.0.0.1:1")},
	"diskv.sourcelogin":       {words("PASSWORD secret")},
	"diskv.switchover":        {words("following $value")},
	"diskv.acl":               {words("SETUSER u " + strings.Repeat("(~a) ", 300)), words("DELUSER $value"), distinct(mostArgs)},
	"diskv.evict":             {joined(words("1"), pairs(60_000))},
	"diskv.range":             {words("{a} {a}~ LIMIT 1000000"), words("{a}v {a}x LIMIT 1000000 REV")},
	"diskv.revoke":            {words("REFUND")},
	"diskv.served":            {words("")},
	"diskv.slot":              {words("{a}v")},
	"diskv.if":                {words("IFEQ {a}v $value IFEQ {a}v $value")},
	"diskv.watch":             {distinct(mostArgs)},
	"eval":                    {words("$endless 0"), words("$source 0"), words("return(KEYS) 0 $value")},
	"eval_ro":                 {words("$source 0")},
	"evalsha":                 {words("$sha 0")},
	"evalsha_ro":              {words("$value 0")},
	"delex":                   {words("{a}v IFEQ $value"), words("{a}v IFDNE 0123456789abcdef")},
	"digest":                  {words("{a}v")},
	"exists":                  {distinct(15 << 11), distinct(mostArgs)},
	"expire":                  {words("{a}v 100")},
	"expireat":                {words("{a}v 100000000000")},
	"expiretime":              {words("{a}v")},
	"fcall":                   {words("f1 0")},
	"fcall_ro":                {words("$value 0")},
	"flushall":                {words("")},
	"flushdb":                 {words("")},
	"function|delete":         {words("l")},
	"function|dump":           {words("")},
	"function|flush":          {words("")},
	"function|help":           {words("")},
	"function|kill":           {words("")},
	"function|list":           {words("WITHCODE")},
	"function|load":           {words("REPLACE $library")},
	"function|restore":        {words("$dump REPLACE")},
	"function|stats":          {words("")},
	"get":                     {words("{a}v")},
	"getdel":                  {words("{a}v")},
	"getex":                   {words("{a}v EX 100")},
	"getrange":                {words("{a}v 0 -1")},
	"getset":                  {words("{a}v $value")},
	"incr":                    {words("{a}1")},
	"incrby":                  {words("{a}1 9")},
	"incrbyfloat":             {words("{a}f -1e4900")},
	"increx":                  {words("{a}f BYFLOAT -1e4900 LBOUND -1e4901 UBOUND 1e4900 EX 100")},
	"keys":                    {words("*"), words("*0*1*2*3*4*5*6*7*8*9*" + strings.Repeat("[^a-z]", 1000))},
	"lcs":                     {words("{a}r {a}r"), words("{a}r {a}r IDX WITHMATCHLEN")},
	"memory|usage":            {words("{a}v")},
	"mget":                    {repeated("{a}v", 7), repeated("{a}v", mostArgs-1), distinct(15 << 11), distinct(mostArgs)},
	"move":                    {words("{a}v 1")},
	"mset":                    {pairs(1 << 14), pairs(mostArgs / 2), words("{a}x $value")},
	"msetex":                  {func() [][]byte { return slices.Concat(words("12000")(), pairs(12000)(), words("EX 100")()) }},
	"msetnx":                  {pairs(1 << 14), words("{a}x $value")},
	"object|encoding":         {words("{a}v")},
	"object|freq":             {words("{a}v")},
	"object|help":             {words("")},
	"object|idletime":         {words("{a}v")},
	"object|refcount":         {words("{a}v")},
	"persist":                 {words("{a}v")},
	"pexpire":                 {words("{a}v 100")},
	"pexpireat":               {words("{a}v 100000000000")},
	"pexpiretime":             {words("{a}v")},
	"psetex":                  {words("{a}v 100 $value")},
	"pttl":                    {words("{a}v")},
	"publish":                 {words("{a} $value")},
	"randomkey":               {words("")},
	"rename":                  {words("{a}v {a}w")},
	"renamenx":                {words("{a}v {a}x")},
	"scan":                    {words("0 COUNT 1000000"), words("0 COUNT 1000000 MATCH *0*1*2*" + strings.Repeat("[^a-z]", 1000))},
	"script|exists":           {distinct(15 << 11)},
	"script|flush":            {words("")},
	"script|help":             {words("")},
	"script|kill":             {words("")},
	"script|load":             {words("$source"), words("$endless")},
	"script|show":             {words("$value")},
	"select":                  {words("1")},
	"set":                     {words("{a}v $value GET")},
	"setex":                   {words("{a}v 100 $value")},
	"setnx":                   {words("{a}x $value")},
	"setrange":                {words("{a}v 0 x"), words("{a}x 8388607 x")},
	"spublish":                {words("{a} $value")},
	"strlen":                  {words("{a}v")},
	"substr":                  {words("{a}v 0 -1")},
	"swapdb":                  {words("0 1")},
	"touch":                   {distinct(15 << 11), distinct(mostArgs)},
	"ttl":                     {words("{a}v")},
	"type":                    {words("{a}v")},
	"unlink":                  {distinct(15 << 11), distinct(mostArgs)},
}

type attackTable = map[string][]func() [][]byte

// typeAttacks adds the costliest commands of a type. They find the keys that stock has
// written. Those have the tag {a}, and names that no other type uses.
type typeAttacks struct {
	stock     func(do func(args [][]byte))
	costliest attackTable
}

var attackedTypes = []typeAttacks{
	streamAttacks,
	hyperLogLogAttacks,
	bitmapAttacks,
	dumpAttacks,
	dictionaryAttacks,
	datedHashAttacks,
	sortedSetAttacks,
	geoAttacks,
	sortAttacks,
	listAttacks,
	documentAttacks, indexAttacks,
}

func costliestOf(name string) []func() [][]byte {
	for _, a := range attackedTypes {
		if a.costliest[name] != nil {
			return a.costliest[name]
		}
	}
	return costliest[name]
}

// stockItems returns the items of all attacked types, and the large strings.
var stockItems = sync.OnceValue(func() (items []keyspace.Item) {
	s := New()
	do := func(args [][]byte) {
		c := Command{Args: args, MaxValue: largest}
		if reply := s.Apply(nil, c.Append(nil)); reply[0] == '-' {
			panic(fmt.Sprintf("%s: %s", args[0], reply))
		}
	}
	large := strings.Repeat("v", largest)
	do(words("MSET {a}f 1e4900 {a}r " + large[:1400] + " {a}v " + large + " {a}w " + large)())
	for _, a := range attackedTypes {
		a.stock(do)
	}
	s.RaiseLevel(release.Second)
	stockDatedHash(do)
	s.RaiseLevel(release.Documents)
	stockDocuments(do)
	s.space.DBs[0].Ascend(0, nil, func(_ shard.ID, it keyspace.Item) bool {
		items = append(items, it)
		return true
	})
	return items
})

// joined concatenates arguments.
func joined(a, b func() [][]byte) func() [][]byte {
	return func() [][]byte { return append(a(), b()...) }
}

// words returns a function that splits a line into words.
func words(line string) func() [][]byte {
	return func() [][]byte {
		var args [][]byte
		for word := range strings.FieldsSeq(line) {
			switch word {
			case "$value":
				args = append(args, make([]byte, largest))
			case "$half":
				args = append(args, make([]byte, largest/2))
			case "$endless":
				args = append(args, []byte(endless))
			case "$sha":
				args = append(args, []byte(script.SHA([]byte(endless))))
			case "$source":
				args = append(args, bytes.Repeat([]byte("a=a "), 30_000))
			case "$library":
				args = append(args, []byte(manyFunctions))
			case "$dump":
				args = append(args, program.FirstDump([]string{manyFunctions}))
			case "$slot":
				args = append(args, fmt.Append(nil, shard.Of([]byte("{a}"))))
			default:
				args = append(args, []byte(word))
			}
		}
		return args
	}
}

func repeated(key string, n int) func() [][]byte {
	return func() [][]byte { return slices.Repeat([][]byte{[]byte(key)}, n) }
}

// distinct returns n keys. Neighbours in the list are far from each other in
// the store.
func distinct(n int) func() [][]byte {
	return func() [][]byte {
		args := make([][]byte, 0, n)
		for i := range n {
			args = append(args, fmt.Appendf(nil, "{a}%d", i*104729%n))
		}
		return args
	}
}

func pairs(n int) func() [][]byte {
	return func() [][]byte {
		args := make([][]byte, 0, 2*n)
		for _, key := range distinct(n)() {
			args = append(args, key, []byte("v"))
		}
		return args
	}
}

// hostile is a store with enough data for expensive commands.
type hostile struct {
	t    testing.TB
	s    *Store
	keys int
	slot uint64

	adopt func(*Store) // if set, it prepares each new store
}

// restock restores the data that the last command may have changed.
func (h *hostile) restock() {
	put := func(key string, value []byte) {
		h.s.space.Put(&h.s.space.DBs[0], shard.Of([]byte("{a}")), keyspace.NewItem(TypeString, []byte(key), value, 0))
	}
	if h.s.space.DBs[0].Keys < h.keys || h.s.space.Keys > 2*h.keys {
		h.s = New()
		if h.adopt != nil {
			h.adopt(h.s)
		}
		for i := range h.keys {
			put(fmt.Sprintf("{a}%d", i), []byte("1"))
		}
	}
	for _, it := range stockItems() {
		db, id := &h.s.space.DBs[0], shard.Of(it.Key())
		if present, ok := db.Get(id, it.Key()); !ok || db.LastChange(present) >= h.slot {
			h.s.space.Put(db, id, it)
		}
	}
	h.s.space.Remove(&h.s.space.DBs[0], shard.Of([]byte("{a}")), []byte("{a}x"))
	h.s.space.Remove(&h.s.space.DBs[1], shard.Of([]byte("{a}")), []byte("{a}v"))
	h.s.commitRemovals()
	h.s.Apply(nil, h.prepare(words("SCRIPT LOAD $endless")()))
	if h.s.programs.Library("l") == nil {
		h.s.Apply(nil, h.prepare(words("FUNCTION LOAD $library")()))
	}
	h.slot++
	h.s.Begin(h.slot, int64(h.slot)*nanosPerMilli)
}

// cost is the cost of a command.
type cost struct {
	processor time.Duration
	counted   time.Duration // by Store.Work
	allocated uint64        // bytes
}

// prepare returns the log entry of a command, or nil if the server refuses it.
func (h *hostile) prepare(args [][]byte) []byte {
	p, refusal := Prepare(args)
	if refusal != nil {
		require.Equal(h.t, "-"+work.ErrBudget+"\r\n", string(refusal))
		return nil
	}
	p.Command.MaxValue = largest
	return p.Command.Append(nil)
}

// run executes a command, and returns its cost and its reply.
func (h *hostile) run(spec *Spec, encoded []byte) (cost, []byte) {
	if checksCPUTime() {
		runtime.GC()
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	start, work := processorTime(h.t), h.s.Work()
	reply := h.execute(spec, encoded)
	took := processorTime(h.t) - start
	runtime.ReadMemStats(&after)
	return cost{processor: took, counted: time.Duration(h.s.Work() - work), allocated: after.TotalAlloc - before.TotalAlloc}, reply
}

func (h *hostile) execute(spec *Spec, encoded []byte) []byte {
	if spec.Flags&command.QueryOnly != 0 {
		reply, ok := h.s.Query(nil, 0, encoded)
		require.True(h.t, ok)
		return reply
	}
	return h.s.Apply(nil, encoded)
}

// processorTime returns the time for which this thread has run.
func processorTime(tb testing.TB) time.Duration {
	tb.Helper()
	var ts unix.Timespec
	require.NoError(tb, unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &ts))
	return time.Duration(ts.Nano())
}

// checksCPUTime reports whether bounds on CPU time apply: at the full size, unless the race detector or
// coverage slows the code down.
func checksCPUTime() bool {
	info, _ := debug.ReadBuildInfo()
	race := slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
	return size.Full() && !race && testing.CoverMode() == ""
}

// sampled reports whether the tests attack a command. The small size takes one in 32, by its name.
func sampled(name string) bool {
	return size.Full() || crc32.ChecksumIEEE([]byte(name))%32 == 0
}

func everyCommand(string) bool { return true }

// attacks calls visit with each of the costliest commands: alone, in a session,
// in an endless script, and in a transaction that is full of them.
func attacks(includes func(command string) bool, visit func(name string, spec *Spec, args [][]byte)) {
	eachExecuted(func(name string, spec *Spec) {
		if !includes(name) {
			return
		}
		for i, args := range costliestOf(name) {
			var line [][]byte
			for word := range strings.SplitSeq(name, "|") {
				line = append(line, []byte(word))
			}
			line = append(line, args()...)
			name := fmt.Sprintf("%s/%d", name, i)
			visit(name, spec, line)
			if spec.Flags&NoScript == 0 && len(line) < 100 {
				eval, _ := Lookup([]byte("eval"))
				visit(name+"/script", eval, append(words("EVAL $endless 0")(), line...))
			}
			if !spec.InTransactions() {
				continue
			}
			if keys := spec.Keys(line); len(keys) > 0 {
				id := NewSessionID(0, 1).String()
				visit(name+"/once", spec, slices.Concat([][]byte{[]byte(request.OnceName), keys[0], []byte(id), []byte("1")}, line))
			}
			size := 0
			for _, word := range line {
				size += len(word) + 8
			}
			n := min(MaxTransaction, longest/size, (command.MaxArgs-3)/(len(line)+1))
			visit(name+"/transaction", spec, TransactionArgs([]byte("{a}"), nil, slices.Repeat([][][]byte{line}, n)))
		}
	})
}

// eachExecuted calls visit with every command that this package executes.
func eachExecuted(visit func(name string, spec *Spec)) {
	for _, spec := range Commands().All() {
		if command.Runs(spec) {
			visit(spec.Name, spec)
		}
		for _, sub := range spec.Subcommands {
			visit(spec.Name+"|"+sub.Name, sub)
		}
	}
}

// No command, session or transaction takes much memory or time, whatever its
// arguments. Its counted work covers its time, because turns of the replica rely on that.
func TestEveryCommandIsBounded(t *testing.T) {
	var missing []string
	eachExecuted(func(name string, _ *Spec) {
		if len(costliestOf(name)) == 0 {
			missing = append(missing, name)
		}
	})
	require.Empty(t, missing, "add the costliest arguments of these commands to the table costliest in kv/TYPE_budget_test.go, "+
		"such as kv/list_budget_test.go, or else in kv/budget_test.go")
	const intended = 100 * time.Millisecond
	var slowest time.Duration
	h := &hostile{t: t, s: New(), keys: 1 << 15}
	attacks(sampled, func(name string, spec *Spec, args [][]byte) {
		t.Run(name, func(t *testing.T) {
			h.t = t
			encoded := h.prepare(args)
			if encoded == nil {
				return
			}
			best, limit := time.Hour, time.Duration(0)
			for attempt := 0; attempt < 10 && best > min(limit, intended); attempt++ {
				h.restock()
				c, _ := h.run(spec, encoded)
				require.Less(t, c.allocated, uint64(3*work.MinBudget), name)
				require.Less(t, c.counted, intended, name)
				if !checksCPUTime() {
					return
				}
				best, limit = min(best, c.processor), 4*c.counted+intended/2 // a margin for slow machines
			}
			require.LessOrEqual(t, best, limit, name)
			slowest = max(slowest, best)
		})
	})
	t.Logf("the slowest command takes %v", slowest)
}

func TestExtremeNumbersAreBounded(t *testing.T) {
	eval, _ := Lookup([]byte("eval"))
	for _, number := range []string{"1e4999", "1." + strings.Repeat("1", 5000)} {
		h := &hostile{t: t, s: New()}
		c, reply := h.run(eval, h.prepare(words("EVAL $endless 0 INCRBYFLOAT f "+number)()))
		require.Contains(t, string(reply), "exceeded its budget")
		require.Less(t, c.allocated, uint64(work.MinBudget))
	}
	tiny, _ := value.ParseFloat([]byte("-1e-4900"))
	text := make([]byte, 0, 32)
	require.Zero(t, testing.AllocsPerRun(10, func() { text = value.AppendFloat(text[:0], tiny) }))
	require.Equal(t, "0", string(text))
}

// The benchmark shows the times of the costliest commands. None should take
// more than 100 ms, because heartbeats and everything else wait meanwhile.
func BenchmarkBudget(b *testing.B) {
	h := &hostile{t: b, s: New(), keys: 1 << 20}
	attacks(everyCommand, func(name string, spec *Spec, args [][]byte) {
		b.Run(name, func(b *testing.B) {
			encoded := h.prepare(args)
			if encoded == nil {
				b.Skip("refused before it is put into the log")
			}
			work, n := h.s.work, 0
			for b.Loop() {
				b.StopTimer()
				h.restock()
				runtime.GC()
				b.StartTimer()
				h.execute(spec, encoded)
				n++
			}
			b.ReportMetric(float64(h.s.work-work)/float64(n)/1e6, "Mwork/op")
		})
	})
}

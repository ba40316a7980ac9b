package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"diskv/internal/redis/resp"
	"diskv/tests/support/process"
)

// client is one part of the load. It takes a turn at each interval, and repeats a failed one on a new connection.
type client struct {
	name     string
	interval time.Duration
	open     func(*process.Conn) error // prepares a connection; may be nil
	turn     func(c *process.Conn, n int) error
}

// errViolation marks an error that no fault excuses.
var errViolation = errors.New("violation")

// run returns a violation, or the error of a turn that has failed for too long.
func (cl client) run(ctx context.Context, m *process.Member) error {
	n, succeeded := 0, time.Now()
	serve := func() error {
		c, err := m.Dial()
		if err != nil {
			return err
		}
		defer c.Close()
		if cl.open != nil {
			err = cl.open(c)
		}
		for err == nil && process.Sleep(ctx, cl.interval) {
			err = cl.turn(c, n)
			if err == nil {
				n++
				succeeded = time.Now()
			}
		}
		return err
	}
	for ctx.Err() == nil {
		err := serve()
		refused := err != nil && strings.Contains(err.Error(), "OOM") // the data takes less than half of its limit
		if refused || errors.Is(err, errViolation) || err != nil && time.Since(succeeded) > process.Patience {
			return fmt.Errorf("%s at %s: %w", cl.name, m.Name, err)
		}
		process.Sleep(ctx, 100*time.Millisecond)
	}
	return nil
}

// pipeline sends commands together, and returns the first error.
func pipeline(c *process.Conn, commands ...[]string) error {
	for _, command := range commands {
		if err := c.Send(command...); err != nil {
			return err
		}
	}
	for range commands {
		v, err := c.Receive()
		if err == nil {
			err = v.Err()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// lines is pipeline for commands whose arguments have no spaces.
func lines(c *process.Conn, all ...string) error {
	var commands [][]string
	for _, line := range all {
		commands = append(commands, strings.Fields(line))
	}
	return pipeline(c, commands...)
}

func (r *run) clients() []client {
	const often = 10 * time.Millisecond
	return []client{
		{name: "the ledger", interval: often / 2, turn: func(c *process.Conn, n int) error {
			begun := time.Now()
			err := r.ledger.write(c, n)
			r.watch.noteLatency(time.Since(begun))
			return err
		}},
		{name: "a producer", interval: often, turn: produce},
		{name: "a worker", interval: often, open: joinGroup, turn: work},
		{name: "scripts", interval: 2 * often, turn: runScripts},
		{name: "expiry", interval: 2 * often, turn: expire},
		{name: "a cache", interval: 2 * often, open: track, turn: readNewKeys},
		{name: "visitors", interval: 2 * often, turn: func(_ *process.Conn, n int) error { return visit(r.group.Public[n%3], n) }},
		{name: "drifting values", interval: 4 * often, turn: drift},
	}
}

// ledger proves that no acknowledged write is lost. It writes ascending numbers to a ring of keys, and compares each
// replaced number with the last one that was acknowledged.
type ledger struct {
	acknowledged [1024]int // a number plus 1; 0: none
	checked      int
}

func ledgerKey(i int) string { return fmt.Sprint("ledger:", i) }

func (l *ledger) write(c *process.Conn, n int) error {
	i := n % len(l.acknowledged)
	old, err := c.Do("SET", ledgerKey(i), strconv.Itoa(n+1), "GET")
	if err != nil {
		return err
	}
	err = l.check(i, old)
	l.acknowledged[i] = n + 1
	l.checked++
	return err
}

// check compares the value of a key with the last acknowledged one. The next write may have been applied without its reply.
func (l *ledger) check(i int, v resp.Value) error {
	got, _ := strconv.Atoi(string(v.Str))
	if want := l.acknowledged[i]; got < want {
		return fmt.Errorf("%w: a write is lost: %s has %q, though %d was acknowledged", errViolation, ledgerKey(i), v.Str, want)
	}
	return nil
}

func (l *ledger) checkAll(m *process.Member) error {
	c, err := m.Dial()
	if err != nil {
		return err
	}
	defer c.Close()
	for i := range l.acknowledged {
		v, err := c.Do("GET", ledgerKey(i))
		if err == nil {
			err = l.check(i, v)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", m.Name, err)
		}
	}
	return nil
}

func produce(c *process.Conn, n int) error {
	job := fmt.Sprint(n, strings.Repeat("j", n%500))
	return lines(c, "LPUSH jobs "+job, "LTRIM jobs 0 999", "XADD events MAXLEN ~ 5000 * job "+job, fmt.Sprint("PUBLISH room:", n%100, " ", job),
		fmt.Sprint("ZADD delayed ", n, " ", n), "ZREMRANGEBYRANK delayed 0 -2001")
}

func joinGroup(c *process.Conn) error {
	if err := lines(c, "XGROUP CREATE events workers $ MKSTREAM"); err != nil && !strings.Contains(err.Error(), "BUSYGROUP") {
		return err
	}
	return nil
}

func work(c *process.Conn, _ int) error {
	if err := lines(c, "BLMOVE jobs active RIGHT LEFT 0.1", "RPOP active 10", "XREADGROUP GROUP workers w COUNT 10 BLOCK 100 STREAMS events >"); err != nil {
		return err
	}
	pending, err := c.Do("XPENDING", "events", "workers", "-", "+", "100")
	if err != nil || len(pending.Elems) == 0 {
		return err
	}
	ack := []string{"XACK", "events", "workers"}
	for _, entry := range pending.Elems {
		ack = append(ack, string(entry.Elems[0].Str))
	}
	_, err = c.Do(ack...)
	return err
}

// runScripts runs a script that stays, and one with a new constant. Those are loaded and evaluated in turn.
func runScripts(c *process.Conn, n int) error {
	const limiter = "local n = redis.call('INCR', KEYS[1]) if n == 1 then redis.call('PEXPIRE', KEYS[1], 1000) end return n <= "
	once := []string{"EVAL", fmt.Sprint(limiter, n), "1", "limit"}
	if n%2 == 0 {
		// The comment lets the loaded scripts fill their share during the warm-up.
		once = []string{"SCRIPT", "LOAD", fmt.Sprint(limiter, n, " --", strings.Repeat("x", 10_000))}
	}
	return pipeline(c, []string{"EVAL", limiter + "10", "1", fmt.Sprint("limit:", n%50)}, once)
}

func expire(c *process.Conn, n int) error {
	all := []string{fmt.Sprint("HSETEX fields PX 3000 FIELDS 1 ", n, " v")}
	for i := range 10 {
		all = append(all, fmt.Sprint("SET session:", n, ":", i, " ", strings.Repeat("s", 100), " PX ", 1000+400*i))
	}
	return lines(c, all...)
}

// track turns tracking on. The connection has no subscription, so it gets no invalidations.
func track(c *process.Conn) error {
	id, err := c.Do("CLIENT", "ID")
	if err != nil {
		return err
	}
	return lines(c, fmt.Sprint("CLIENT TRACKING ON REDIRECT ", id.Int))
}

func readNewKeys(c *process.Conn, n int) error {
	command := []string{"EXISTS", "limit"}
	for i := range 200 {
		command = append(command, fmt.Sprint("product:", n, ":", i))
	}
	_, err := c.Do(command...)
	return err
}

// visit leaves a connection in the middle of something. Its member may be away, so no error counts.
func visit(addr string, n int) error {
	c, err := process.Dial(addr)
	if err != nil {
		return nil //nolint:nilerr // see above
	}
	defer c.Close()
	c.Timeout = 200 * time.Millisecond
	habits := [][]string{
		{fmt.Sprint("SUBSCRIBE room:", n%100)},
		{fmt.Sprint("PSUBSCRIBE room:", n, "*")},
		{fmt.Sprint("WATCH visitor:", n), "MULTI", "SET visitor " + strings.Repeat("v", 20_000)},
		{"HELLO 3", fmt.Sprint("CLIENT TRACKING ON BCAST PREFIX visitor:", n)},
		{fmt.Sprint("AUTH visitor", n, " wrong")},
	}
	_ = lines(c, append([]string{fmt.Sprint("CLIENT SETNAME visitor-", n)}, habits[n%len(habits)]...)...)
	if n%7 == 0 {
		_ = c.Send("BLPOP", fmt.Sprint("never:", n), "0")
	}
	return nil
}

// Each generation overwrites pairs of values with other sizes, batch by batch. The sum of a pair is constant, and no key
// is deleted, because members keep the log after a mass deletion for an hour.
const (
	pairBytes, batchPairs, generationBatches = 3000, 60, 240
	// One pair in survivorShare belongs to each size. It survives all generations of other sizes, and pins its pages.
	survivorShare = 20
)

var generationSizes = []int{200, 1400, 420, 900, 600, 300, 1150}

func drift(c *process.Conn, n int) error {
	generation, batch := n/generationBatches%len(generationSizes), n%generationBatches
	size, write, pair := generationSizes[generation], []string{"MSET"}, make([]byte, pairBytes)
	random := rand.NewChaCha8([32]byte{byte(n), byte(n >> 8)})
	for i := batch * batchPairs; i < (batch+1)*batchPairs; i++ {
		if owner := i % survivorShare; owner < len(generationSizes) && owner != generation && n >= generationBatches {
			continue
		}
		_, _ = random.Read(pair)
		write = append(write, fmt.Sprint("short:", i), string(pair[:size]), fmt.Sprint("long:", i), string(pair[size:]))
	}
	_, err := c.Do(write...)
	return err
}

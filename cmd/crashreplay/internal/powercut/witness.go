package powercut

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"diskv/tests/support/process"
	"diskv/tests/support/process/workload"
)

const (
	witnessKeys = 128
	// largeValue is too long for the metadata of a file system, where btrfs keeps small files.
	largeValue = 8 << 10
)

// witness is a client that knows its newest acknowledged writes, which are those that a power cut endangers.
//
// The workload's values are short, and its clients may still be waiting to reconnect at the next cut. The witness
// writes all the time, and with values that span many sectors. It sets each key once, so that a write with an
// unknown outcome cannot change another one.
type witness struct {
	seed  uint64
	acked atomic.Int64

	// Only one of write, check and fragments runs at a time.
	next int   // the number of the next write
	kept []int // the acknowledged writes whose keys must exist, the oldest first
}

func witnessKey(n int) string { return "witness-" + strconv.Itoa(n) }

// value returns the random bytes of a write.
func (w *witness) value(n int) []byte {
	var seed [32]byte
	binary.LittleEndian.PutUint64(seed[:], w.seed)
	binary.LittleEndian.PutUint64(seed[8:], uint64(n))
	source := rand.NewChaCha8(seed)
	longest := 600
	switch {
	case n%32 == 0:
		longest = 256 << 10
	case n%4 == 0:
		longest = 2 * largeValue
	}
	value := make([]byte, 1+rand.New(source).IntN(longest))
	_, _ = source.Read(value) // never fails
	return value
}

// start writes in the background, and moves to the next address after each error. stop waits for the end.
func (w *witness) start(ctx context.Context, addrs []string) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var writer sync.WaitGroup
	writer.Go(func() {
		for i := w.next; ctx.Err() == nil; i++ {
			w.write(ctx, addrs[i%len(addrs)])
			process.Sleep(ctx, 20*time.Millisecond)
		}
	})
	return func() {
		cancel()
		writer.Wait()
	}
}

// write writes over one connection, until an error or the end of ctx.
func (w *witness) write(ctx context.Context, addr string) {
	conn, err := process.Dial(addr)
	if err != nil {
		return
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, conn.Close)()
	conn.Timeout = 2 * time.Second
	for process.Sleep(ctx, time.Millisecond) { // a long hang of one member must not fill the other disks
		n := w.next
		w.next++
		if _, err := conn.Do("SET", witnessKey(n), string(w.value(n))); err != nil {
			return
		}
		w.acked.Add(1)
		w.kept = append(w.kept, n)
		if len(w.kept) <= witnessKeys {
			continue
		}
		oldest := w.kept[0]
		w.kept = w.kept[1:]
		// DEL would soon count as a mass deletion, after which a member keeps its old segments.
		if _, err := conn.Do("PEXPIRE", witnessKey(oldest), "1"); err != nil {
			return
		}
	}
}

// check reads all keys from a member. It returns a violation if they differ from the acknowledged writes.
func (w *witness) check(ctx context.Context, m *process.Member) error {
	var wrong []int
	err := process.Await(ctx, "the keys of "+m.Name, func() (err error) {
		if err := m.Err(); err != nil {
			return err
		}
		wrong, err = w.compare(m)
		return err
	})
	if err != nil {
		return violation("service", err)
	}
	if len(wrong) > 0 {
		return &workload.Violation{Kind: lostData, Text: fmt.Sprintf("%s lacks %d of the last %d acknowledged writes, such as %s",
			m.Name, len(wrong), len(w.kept), witnessKey(wrong[0]))}
	}
	return nil
}

func (w *witness) compare(m *process.Member) (wrong []int, _ error) {
	conn, err := m.Dial()
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	for _, n := range w.kept {
		reply, err := conn.Do("GET", witnessKey(n))
		if err != nil {
			return nil, err
		}
		if string(reply.Str) != string(w.value(n)) {
			wrong = append(wrong, n)
		}
	}
	return wrong, nil
}

// fragments returns a piece from the middle of each large value, by which a drive can find it.
func (w *witness) fragments() (pieces [][]byte) {
	for _, n := range w.kept {
		if value := w.value(n); len(value) >= largeValue {
			pieces = append(pieces, value[len(value)/2:][:32])
		}
	}
	return pieces
}

package session

import (
	"bytes"
	"errors"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/verdict"
	"diskv/server/internal/limits"
	"diskv/server/internal/mempool"
)

// spool refuses all writes once it is full.
type spool struct {
	bytes.Buffer
	most int // bytes; 0: no bound
}

func (s *spool) Write(b []byte) (int, error) {
	if s.most != 0 && s.Len()+len(b) > s.most {
		return 0, errors.New("no space")
	}
	return s.Buffer.Write(b)
}

func (s *spool) Close() error {
	s.Reset()
	return nil
}

// openLarge returns a session with an open transaction, in a full member.
func openLarge(t *testing.T) (*Session, *world) {
	t.Helper()
	s, w := open(t)
	s.realm.Limits = limits.New(s.realm.Options, 1)
	s.BeginTransaction()
	return s, w
}

// fill queues commands of 1 kB, and returns the first refusal. Each 100th one has a handler.
func fill(s *Session, commands int) (refusal string) {
	for i := 0; i < commands && refusal == ""; i++ {
		cmd := parse("GET " + strconv.Itoa(i) + strings.Repeat("k", 1000))
		if i%100 == 0 {
			cmd.Handler = "ping"
		}
		refusal = s.Enqueue(cmd, 0)
	}
	return refusal
}

func TestAQueueWithoutMemoryKeepsItsCommands(t *testing.T) {
	for name, spoolBytes := range map[string]int{"in the spool": 0, "partly in the spool": 1 << 20, "without a spool": 1} {
		t.Run(name, func(t *testing.T) {
			const commands = 5000
			s, w := openLarge(t)
			memory := s.realm.Memory
			w.spool.most = spoolBytes
			require.Empty(t, fill(s, commands))
			require.Equal(t, spoolBytes == 0, memory.Used(mempool.Transactions) <= memory.Limit(mempool.Transactions))
			require.Equal(t, spoolBytes == 1, s.Tx.Queue.InMemory())

			require.NoError(t, s.LoadQueue())
			require.Equal(t, commands, s.Tx.Queue.Len())
			for place, q := range s.Tx.Queue.All() {
				require.Equal(t, strconv.Itoa(place), strings.TrimRight(string(q.Args[1]), "k"))
				require.Equal(t, place%100 == 0, q.Handler == "ping")
			}
			require.Len(t, s.Tx.Queue.forStore(), s.Tx.Count)
			s.Close()
			require.Zero(t, memory.Total())
		})
	}
}

func TestAQueueIsRefusedOnlyWithoutMemoryAndDisk(t *testing.T) {
	s, w := openLarge(t)
	memory := s.realm.Memory
	memory.Add(mempool.Transactions, 100<<20) // of other clients
	require.Empty(t, fill(s, 1000))
	w.spool.most = 1
	require.Equal(t, verdict.TransactionsFull, fill(s, 1000))
	require.Zero(t, w.spool.Len())
	require.EqualValues(t, 100<<20, memory.Total())
}

func TestAQueueThatTheDiskHasLostIsNotExecuted(t *testing.T) {
	s, w := openLarge(t)
	require.Empty(t, fill(s, 5000))
	w.spool.Truncate(w.spool.Len() - 1)
	require.ErrorContains(t, s.LoadQueue(), "read the transaction from the disk")
}

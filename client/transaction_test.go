package client_test

import (
	"strconv"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/client"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// Goroutines increment a counter by transactions while leaders stop. The
// counter must equal the number of reported successes.
func TestTransactionsCountExactly(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 3)
		c := open(t, g.Addrs...)
		ctx := patiently(t)
		const goroutines, each = 6, 20
		count := func() bool {
			txn, err := c.Watch(ctx, "{n}counter")
			require.NoError(t, err)
			value, _, err := c.Get(ctx, "{n}counter")
			require.NoError(t, err)
			n, _ := strconv.Atoi(string(value))
			txn.Do(client.Update("SET", "{n}counter", strconv.Itoa(n+1)))
			txn.Do(client.Update("APPEND", "{n}log", "x"))
			txn.Do(client.Query("GET", "{n}counter"))
			replies, executed, err := txn.Exec(ctx)
			require.NoError(t, err)
			if executed {
				require.Len(t, replies, 3)
				require.Equal(t, strconv.Itoa(n+1), string(replies[2].Str))
				require.EqualValues(t, n+1, replies[1].Int)
			}
			return executed
		}
		var working sync.WaitGroup
		for range goroutines {
			working.Go(func() {
				for done := 0; done < each; {
					if count() {
						done++
					}
				}
			})
		}
		for range 2 {
			leader := g.Leader()
			g.Stop(leader)
			g.Leader()
			g.Run(leader)
			g.AwaitReady()
		}
		working.Wait()
		value, _, err := c.Get(ctx, "{n}counter")
		require.NoError(t, err)
		require.Equal(t, strconv.Itoa(goroutines*each), string(value))
	})
}

func TestTransactionRepliesAndErrors(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1)
		c := open(t, g.Addrs...)
		ctx := patiently(t)
		txn, err := c.Watch(ctx)
		require.NoError(t, err)
		txn.Do(client.Update("SET", "k", "abc"))
		txn.Do(client.Update("INCR", "k"))
		txn.Do(client.Query("GET", "k"))
		replies, executed, err := txn.Exec(ctx)
		require.NoError(t, err)
		require.True(t, executed)
		require.ErrorContains(t, replies[1].Err(), "not an integer")
		require.Equal(t, "abc", string(replies[2].Str), "the others are executed all the same")

		// A transaction without writes reads from one state.
		txn, err = c.Watch(ctx, "k")
		require.NoError(t, err)
		txn.Do(client.Query("GET", "k"))
		txn.Do(client.Query("EXISTS", "k"))
		replies, executed, err = txn.Exec(ctx)
		require.NoError(t, err)
		require.True(t, executed)
		require.EqualValues(t, 1, replies[1].Int)

		require.NoError(t, c.Put(ctx, "k", []byte("changed")))
		_, executed, err = txn.Exec(ctx)
		require.NoError(t, err)
		require.False(t, executed)

		for want, cmds := range map[string][]client.Command{
			"needs a key":                  nil,
			"must not be sent as a read":   {client.Query("SET", "a", "1")},
			"DISKV.EXEC cannot be sent as": {client.Update("DISKV.EXEC", "a", "0")},
			"set Command.DB":               {client.Query("SELECT", "1")},
			"unknown command":              {client.Query("GET", "a"), {Args: [][]byte{[]byte("NOSUCH"), []byte("0")}}},
		} {
			txn, err := c.Watch(ctx)
			require.NoError(t, err)
			for _, cmd := range cmds {
				txn.Do(cmd)
			}
			_, _, err = txn.Exec(ctx)
			require.ErrorContains(t, err, want)
		}
		txn, err = c.Watch(ctx, "a", "b")
		require.NoError(t, err)
		txn.Do(client.Update("SET", "c", "1"))
		_, executed, err = txn.Exec(ctx)
		require.NoError(t, err)
		require.True(t, executed, "a plain group takes any keys")
	})
}

func TestWatchSinceSeesEarlierChanges(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1)
		c := open(t, g.Addrs...)
		ctx := patiently(t)
		set, slot := client.Update("SET", "k", "v"), client.Query("DISKV.SLOT", "k")
		set.DB, slot.DB = 3, 3
		_, err := c.Do(ctx, set)
		require.NoError(t, err)
		changed, err := c.Do(ctx, slot)
		require.NoError(t, err)
		for age, want := range []bool{false, true} {
			txn := c.WatchSince(client.Since{Slot: uint64(changed.Int) - 1 + uint64(age), DB: 3, Keys: []string{"k"}, Name: "repair"})
			txn.Do(set)
			_, executed, err := txn.Exec(ctx)
			require.NoError(t, err)
			require.Equal(t, want, executed)
		}
	})
}

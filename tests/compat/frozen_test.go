package compat

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/redis/rueidis"
	"github.com/redis/rueidis/rueidislock"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

// memberWait is the time for which a member waits for a silent one.
const memberWait = 500 * time.Millisecond

// outliveFaults gives a library two followers of five members. The round that it returns must succeed in a sound group,
// with a frozen member, and after the death of the leader as well. The frozen member must not delay each round.
func outliveFaults(t *testing.T, open func(a, b string) (round func(ctx context.Context, n int) error)) {
	t.Helper()
	g := process.StartGroup(t, process.Options{Size: 5, Args: []string{steady}})
	leader, err := g.Leader(patiently(t))
	require.NoError(t, err)
	follower := func(i int) *process.Member { return g.Members[(leader.Index+i)%len(g.Members)] }
	round, rounds := open(follower(1).Addr, follower(2).Addr), 0
	// On a busy machine any round may be slow, or miss a member.
	requireQuickRounds := func(when string) {
		ctx := patiently(t)
		for quick := 0; quick < 5; {
			rounds++
			begun := time.Now()
			err := round(ctx, rounds)
			took := time.Since(begun)
			require.NoError(t, ctx.Err(), "%s, the last round took %v: %v", when, took, err)
			if err == nil && took < memberWait {
				quick++
			} else {
				t.Logf("%s, a round took %v: %v", when, took, err)
				time.Sleep(50 * time.Millisecond)
			}
		}
	}
	requireQuickRounds("in a sound group")
	require.NoError(t, follower(3).Pause())
	defer func() { assert.NoError(t, follower(3).Resume()) }()
	requireQuickRounds("with a frozen member")
	leader.Kill()
	requireQuickRounds("after the death of the leader")
}

// The adapter counts its servers with PUBSUB NUMSUB, on the connection of all its broadcasts.
func TestSocketIOOutlivesAFrozenMemberAndTheLeader(t *testing.T) {
	t.Parallel()
	outliveFaults(t, func(a, b string) func(context.Context, int) error {
		servers := startForeign(t, "node", "node/driver.mjs", "socket.io", "plain", a, b)
		return func(ctx context.Context, n int) error {
			got, err := servers.Get(ctx, strconv.Itoa(n))
			if err == nil && got != fmt.Sprint(2, n, n) {
				err = fmt.Errorf("the browsers and their answers are %q", got)
			}
			return err
		}
	})
}

// One member's client writes under a lock, and the cache of the other member's client must follow.
func TestRueidisOutlivesAFrozenMemberAndTheLeader(t *testing.T) {
	t.Parallel()
	outliveFaults(t, func(a, b string) func(context.Context, int) error {
		locker, err := rueidislock.NewLocker(rueidislock.LockerOption{
			ClientOption: rueidis.ClientOption{InitAddress: []string{a}}, KeyMajority: 1,
			TryNextAfter: patience, // after this timeout, by default 20 ms, it may wait for an invalidation that no server owes it
		})
		require.NoError(t, err)
		t.Cleanup(locker.Close)
		reader, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{b}})
		require.NoError(t, err)
		t.Cleanup(reader.Close)
		writer := locker.Client()
		return func(ctx context.Context, n int) error {
			ctx, cancel := context.WithTimeout(ctx, patience/4) // the same goes for an attempt that a long election has failed
			defer cancel()
			held, unlock, err := locker.WithContext(ctx, "lock")
			if err != nil {
				return fmt.Errorf("take the lock: %w", err)
			}
			err = writer.Do(held, writer.B().Set().Key("n").Value(strconv.Itoa(n)).Build()).Error()
			unlock()
			for err == nil {
				cached := reader.DoCache(ctx, reader.B().Get().Key("n").Cache(), time.Hour)
				got, _ := cached.AsInt64()
				if got == int64(n) && cached.IsCacheHit() {
					return nil
				}
				time.Sleep(time.Millisecond)
				err = errors.Join(cached.Error(), ctx.Err())
			}
			return err
		}
	})
}

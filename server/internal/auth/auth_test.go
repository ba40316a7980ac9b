package auth

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/acl"
	"diskv/server/config"
)

func TestWaitingCallersShareOneNewQuestion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var clock, asked atomic.Int64
		answers := make(chan bool)
		q := &questions{
			uptime: func() time.Duration { return time.Duration(clock.Add(1)) },
			ask:    func() bool { asked.Add(1); return <-answers },
			turn:   make(chan struct{}, 1),
		}
		go q.await(nil)
		synctest.Wait()
		login := q.uptime()
		for range 100 {
			go q.await(nil)
		}
		synctest.Wait()

		answers <- true
		synctest.Wait()
		require.False(t, q.answeredSince(login), "the question is older than the login")
		answers <- true
		synctest.Wait()
		require.True(t, q.answeredSince(login))
		require.EqualValues(t, 2, asked.Load())
	})
}

func TestLogJoinsEqualDenialsAndKeepsTheNewest(t *testing.T) {
	var most atomic.Int64
	var counts [acl.NoLogin + 1]atomic.Int64
	most.Store(2)
	l := NewLog(&most, &counts)
	for _, user := range []string{"ada", "bob", "ada", "eve"} {
		l.Add(acl.Denial{Reason: acl.NoLogin}, "toplevel", user, "")
	}
	require.Len(t, l.entries, 2)
	require.Equal(t, []any{"eve", "ada", int64(2)}, []any{l.entries[0].user, l.entries[1].user, l.entries[1].count})
	require.EqualValues(t, 4, counts[acl.NoLogin].Load())
}

type noFiles struct{}

func (noFiles) Pending() bool                       { return false }
func (noFiles) Foresee(users *acl.Users) *acl.Users { return users }

func TestReadyMemberLetsItsClientsWaitForTheUsers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ready, o := false, &config.Options{ClusterSecret: "secret"}
		o.Replica.RequestTimeout = time.Minute
		u := &Users{opts: o, files: noFiles{}, lost: true, ready: func() bool { return ready }}
		u.publish(acl.New(), false)
		time.AfterFunc(time.Second, func() { u.publish(acl.New(), true) })
		require.True(t, u.ForClient(nil).Lost, "a recovering member refuses at once")

		ready = true
		displaced := make(chan struct{})
		close(displaced)
		require.True(t, u.ForClient(displaced).Lost)
		require.True(t, u.ForClient(nil).Loaded)
	})
}

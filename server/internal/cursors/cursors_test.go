package cursors

import (
	"bytes"
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/internal/state/paging"
	"diskv/paxos"
	"diskv/server/internal/readers"
	"diskv/server/internal/reserve"
)

// endless is a cursor of 100 bytes, or its view.
type endless struct{ closed bool }

func (*endless) Next(_ int, pause func() bool) ([]byte, bool) { return []byte("page"), pause() }
func (e *endless) Close()                                     { e.closed = true }

func always() bool { return true }

// newTable has memory for four cursors.
func newTable(t *testing.T) *Table {
	t.Helper()
	return New(Env{Readers: readers.New(func() int64 { return 800 }, reserve.New(800, nil)), Done: t.Context().Done()})
}

func (t *Table) session() *Session {
	r := t.env.Readers.Add(new(endless), func() { panic("a cursor has disconnected its first client") })
	return t.Begin(Read{Reader: r, Memory: func() int64 { return 100 }, Settle: func() {}}, always)
}

func (t *Table) openOne() (int64, *endless) {
	s, pages := t.session(), new(endless)
	id := s.Open(pages, "", time.Minute)
	s.End(true)
	return id, pages
}

func (t *Table) read(id int64, delivered bool) string {
	s := t.session()
	defer s.read.Reader.End()
	defer s.End(delivered)
	return string(s.Answer(paging.Request{ID: id}))
}

func TestForgottenCursorsGiveWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := newTable(t)
		used, _ := table.openOne()
		forgotten, pages := table.openOne()
		for range 50 {
			table.openOne()
			require.Equal(t, "page", table.read(used, true))
		}
		synctest.Wait()
		require.True(t, pages.closed)
		require.Contains(t, table.read(forgotten, true), paging.NotFound)
		require.EqualValues(t, 400, table.env.Readers.Working())
		require.NoError(t, table.session().read.Reader.Reserve(300, func() bool { return false }), "no reader waits for a cursor")
	})
}

func TestACursorThatPinsTooMuchEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := newTable(t)
		id, _ := table.openOne()
		table.env.Readers.Trim(func(readers.View) int64 { return 701 })
		synctest.Wait()
		require.Contains(t, table.read(id, true), paging.NotFound)
		require.Zero(t, table.env.Readers.Working())
	})
}

func TestACursorDoesNotKeepItsClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, client := newTable(t).session(), new([1024]bool)
		held := weak.Make(client)
		s.wanted = func() bool { return client[0] }
		s.Open(new(endless), "", time.Minute)
		require.True(t, s.End(true))
		runtime.GC()
		require.Nil(t, held.Value())
		runtime.KeepAlive(s) // as the cursor's read does
	})
}

func TestALostPageEndsItsCursor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := newTable(t)
		id, _ := table.openOne()
		require.Equal(t, "page", table.read(id, false))
		require.Contains(t, table.read(id, true), paging.NotFound)
	})
}

func TestTheRequestBetweenMembers(t *testing.T) {
	asking, owner := newTable(t), newTable(t)
	var sent []string
	asking.env.Ask = func(to paxos.ReplicaID, args [][]byte) (resp.Value, error) {
		sent = append(sent, fmt.Sprintf("%d %s", to, args))
		return resp.NewReplyReader(bytes.NewReader(owner.AnswerMember(args)), resp.ReplyOptions{}).ReadReply()
	}
	require.Contains(t, string(asking.answer(paging.Request{ID: 0x102, Owner: "u", Count: 7}, always)), paging.NotFound)
	require.Equal(t, "-Cursor does not exist\r\n", string(asking.answer(paging.Request{ID: 0x101, Owner: "u", Delete: true}, always)))
	require.Equal(t, []string{"2 [diskv.cursor 258 u 7]", "1 [diskv.cursor 257 u -1]"}, sent)
	require.Contains(t, string(owner.AnswerMember(bytes.Fields([]byte("diskv.cursor 1 u -2")))), "-ERR")
}

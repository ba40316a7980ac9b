package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/internal/sys/blob"
	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/replica"
	"diskv/shard"
	"diskv/shard/mark"
	"diskv/shard/master"
)

func FuzzMark(f *testing.F) {
	const line = `{"Version":1,"Positions":[{"ID":0,"Servers":["a:1"],"Incarnation":2,"Slot":3,"Date":4,"Digest":5,"Awaiting":false}]}`
	text := Mark{{Servers: []string{"a:1"}, Incarnation: 2, Slot: 3, Date: 4, Digest: 5}}.encode()
	require.Equal(f, []string{line, "cec8c0b8", ""}, strings.Split(string(text), "\n"))
	for i := range text {
		text[i] ^= 1
		_, err := decodeMark("file", text)
		require.ErrorAs(f, err, new(*Damage))
		text[i] ^= 1
	}
	_, err := decodeMark("file", sealed([]byte(`{"Version":2}`)))
	require.ErrorIs(f, err, release.ErrOther)
	f.Add([]byte(line))
	f.Fuzz(func(t *testing.T, line []byte) {
		if m, err := decodeMark("file", sealed(line)); err == nil {
			again, err := decodeMark("file", m.encode())
			require.NoError(t, err)
			require.Equal(t, m, again)
		}
	})
}

// scripted is a cluster of two groups whose slots a test sets. All incarnations are 7.
type scripted struct {
	t       *testing.T
	store   blob.Store
	masters *master.Machine
	slots   [3]uint64        // by group; 0: down
	ahead   [3]time.Duration // the clocks of the groups
	writer  *Writer
}

func newScripted(t *testing.T) *scripted {
	t.Helper()
	c := &scripted{t: t, store: blob.Dir(vfs.NewMem(), "/archive"), masters: master.New(), slots: [3]uint64{1, 1, 1}}
	for _, line := range []string{"JOIN 1 a:1", "JOIN 2 a:2", "PASSED 1 2 1 7", "PASSED 2 2 1 7"} {
		p, _ := master.Prepare(bytes.Fields([]byte(master.Name + " " + line)))
		c.masters.Apply(nil, p.Encoded)
	}
	c.elect()
	return c
}

func (c *scripted) position(id shard.GroupID) mark.Position {
	p := mark.Position{ID: id, Incarnation: 7}
	if id == 0 {
		p = mark.OfMasters(c.masters, 7)
	}
	p.Slot, p.Date = c.slots[id], time.Now().Add(c.ahead[id]).UnixMilli()
	return p
}

func (c *scripted) ask(groups []shard.Group, _ ...string) (answers []mark.Answer) {
	for _, g := range groups {
		v, err := resp.NewReplyReader(bytes.NewReader(c.position(g.ID).Append(nil)), resp.ReplyOptions{}).ReadReply()
		if c.slots[g.ID] == 0 {
			err = errors.New("silence")
		}
		answers = append(answers, mark.Answer{Reply: v, Err: err})
	}
	return answers
}

func (c *scripted) elect() {
	c.writer = NewWriter(Options{Store: c.store})
	c.writer.id, c.writer.role = historyOf(c.position(0)), leading
	c.writer.MarkWith(func(context.Context) mark.Cluster { return mark.Cluster{Ask: c.ask} })
}

func (c *scripted) snapshotKey(id shard.GroupID) string {
	return historyOf(c.position(id)).key(Object{Last: Point{Slot: paxos.Slot(c.slots[id])}}.name())
}

// archive stores the head and the name of a snapshot for the present slots of groups. Group 2
// still has level 0.1.
func (c *scripted) archive(groups ...shard.GroupID) {
	for _, id := range groups {
		level := []release.Level{release.Second, release.Second, release.First}[id]
		require.NoError(c.t, writeHead(c.t.Context(), c.store, historyOf(c.position(id)), level, replica.Position{Slot: paxos.Slot(c.slots[id])}))
		require.NoError(c.t, c.store.Put(c.t.Context(), c.snapshotKey(id), strings.NewReader("")))
	}
}

// run lets the marker work on the clock of synctest.
func (c *scripted) run(rounds int) (err error) {
	for range rounds {
		time.Sleep(flushInterval)
		err = c.writer.mark(c.t.Context())
	}
	return err
}

func (c *scripted) history() *History {
	h, err := Open(c.t.Context(), c.store, c.writer.id)
	require.NoError(c.t, err)
	return h
}

func (c *scripted) requireMark(until time.Time, slotOfOne uint64) (notes string) {
	c.t.Helper()
	m, all, err := newCluster(c.history()).Choose(c.t.Context(), 0, until)
	require.NoError(c.t, err)
	require.Equal(c.t, []uint64{slotOfOne, 1}, []uint64{m[1].Slot, m[2].Slot})
	return strings.Join(all, "\n")
}

func TestMarksWaitForTheArchivesOfAllGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newScripted(t)
		c.archive(0, 1)
		require.NoError(t, c.run(2))
		require.ErrorContains(t, c.run(5), "lacks slot 1: check the --archive of group 2")
		require.Greater(t, c.writer.Status().Lag, markPatience)
		require.Empty(t, c.history().Marks)

		c.archive(2)
		c.slots[2] = 2
		require.NoError(t, c.run(1))
		c.requireMark(time.Time{}, 1)

		c.archive(2)
		require.NoError(t, c.run(10))
		require.Len(t, c.history().Marks, 2, "an idle cluster needs no marks")
		require.Zero(t, c.writer.Status().Lag)
	})
}

func TestMarksContinueWithoutALostGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newScripted(t)
		c.archive(0, 1, 2)
		require.NoError(t, c.run(2))
		c.slots[2] = 5 // never archived
		require.NoError(t, c.run(1))
		c.slots[2] = 0
		for range 2 {
			c.slots[1]++
			c.archive(1)
			require.ErrorContains(t, c.run(7), "group 2 at [a:2]: silence")
			c.requireMark(time.Time{}, c.slots[1])
			c.elect()
		}
		require.Contains(t, c.requireMark(time.Time{}, 3), "the state of group 2 is from ")
	})
}

func TestChoosePassesOverUnusableMarks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newScripted(t)
		for slot := range uint64(3) {
			c.slots[1] = slot + 1
			c.archive(0, 1, 2)
			require.NoError(t, c.run(2))
		}
		h := c.history()
		require.NoError(t, h.verifyMarks(t.Context()))
		require.Empty(t, c.requireMark(h.Marks[1].Time(), 2))
		c.requireMark(h.Marks[1].Time().Add(-1), 1)

		require.NoError(t, c.store.Delete(t.Context(), c.snapshotKey(1)))
		require.Contains(t, c.requireMark(time.Now(), 2), "lacks slot 3")
		_, _, err := newCluster(h).Choose(t.Context(), 0, time.Time{})
		require.ErrorContains(t, err, fmt.Sprint("give --at ", int64(h.Marks[1])))
		require.ErrorIs(t, h.verifyMarks(t.Context()), errIncomplete)
		require.NoError(t, c.store.Put(t.Context(), h.key(h.Marks[1].name()), strings.NewReader("damage")))
		c.requireMark(time.Now(), 1)
		require.ErrorAs(t, h.verifyMarks(t.Context()), new(*Damage))
	})
}

func TestVerifyPassesOverPrunedMarks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newScripted(t)
		for slot := range uint64(2) {
			c.slots[1] = slot + 1
			c.archive(0, 1, 2)
			require.NoError(t, c.run(2))
		}
		before := c.history()
		deleted, err := c.history().pruneMarks(t.Context(), before.Marks[1], 0)
		require.NoError(t, err)
		require.Equal(t, 1, deleted)
		require.NoError(t, before.verifyMarks(t.Context()))
	})
}

func TestVerifyOffersOnlyCompleteMarks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newScripted(t)
		var snapshots []string
		for slot := range uint64(4) {
			c.slots[1] = slot + 1
			c.archive(0, 1, 2)
			require.NoError(t, c.run(2))
			snapshots = append(snapshots, c.snapshotKey(1))
		}
		require.NoError(t, c.store.Delete(t.Context(), snapshots[0]))
		require.NoError(t, c.store.Delete(t.Context(), snapshots[2]))
		all, h := c.history().Marks, c.history()
		require.NoError(t, h.verifyMarks(t.Context()))
		require.Equal(t, []MarkNumber{all[1], all[3]}, h.Summary().Marks)
		require.Contains(t, h.Summary().String(), fmt.Sprintf("GAP         incomplete marks: 1, from %v to %[1]v\n", all[2]))
	})
}

func TestLostGroupWithAFastClockRepeatsNoMark(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newScripted(t)
		c.ahead[2] = time.Hour
		c.archive(0, 1, 2)
		require.NoError(t, c.run(2))
		c.slots[2] = 0
		for range 3 {
			c.slots[1]++
			c.archive(1)
			require.Error(t, c.run(7))
			c.requireMark(time.Time{}, c.slots[1])
			c.elect()
		}
		require.Len(t, c.history().Marks, 4)
	})
}

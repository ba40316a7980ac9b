package allkeys

import (
	"fmt"
	"slices"
	"time"

	"diskv/internal/redis/resp"
	"diskv/server/internal/movewait"
	"diskv/server/route"
	"diskv/shard"
)

// A cluster client asks each group for its own keys. No group would name those of a frozen shard, for as long as its move stands
// still. So both groups of a move first wait until somebody serves the shard. As in Redis Cluster, the client can
// still miss a key that changes its group between two of its questions.

// Router is what a member knows of its cluster. [route.Router] describes the methods.
type Router interface {
	View() *route.View
	AskMembers(addrs []string, args [][]byte) []resp.Value
}

// Moves waits for the shards that arrive at a member's group, or leave it. Any goroutine may use it.
type Moves struct{ router Router }

// NewMoves returns the moves of a router's group.
func NewMoves(r Router) *Moves { return &Moves{router: r} }

// The pause between two looks at the shards doubles from the first to the last.
const firstPause, lastPause = 4 * time.Millisecond, 100 * time.Millisecond

// AwaitServed waits until each moving shard has been seen in the service of some group. After the limit it returns the error reply.
func (m *Moves) AwaitServed(limit time.Duration) (refusal string) {
	return m.awaitServed(m.router.View().Moving, limit)
}

func (m *Moves) awaitServed(ids []shard.ID, limit time.Duration) (refusal string) {
	open := slices.Clone(ids)
	await(limit, func() bool {
		open = m.unserved(open)
		return len(open) == 0
	})
	if len(open) > 0 {
		return errFrozen(open[0])
	}
	return ""
}

func errFrozen(id shard.ID) string {
	return fmt.Sprint("TRYAGAIN no group serves the keys of shard ", id, ", which is moving: diskvctl status names the cause")
}

// Scan returns the reply to SCAN for the own group, or after the limit a refusal. execute runs a command in that group.
//
// A scan has many pages, and would hardly advance if each one waited for all moving shards. So a page waits only for those that
// it has passed over. It runs again if one of them comes back, because no other group will name its keys.
func (m *Moves) Scan(args [][]byte, limit time.Duration, execute func([][]byte) resp.Value) (_ resp.Value, refusal string) {
	for deadline := time.Now().Add(limit); ; time.Sleep(firstPause) {
		page, served := withServed(execute, nil, args)
		if served == nil {
			return page, ""
		}
		view := m.router.View()
		passed := passedOver(view.Moving, served, args[1], page)
		if refusal := m.awaitServed(passed, time.Until(deadline)); refusal != "" {
			return resp.Value{}, refusal
		}
		back := slices.IndexFunc(passed, func(id shard.ID) bool { return !view.Awaits(id) && m.router.View().Serves(id) })
		if back < 0 {
			return page, ""
		}
		if !time.Now().Before(deadline) {
			return resp.Value{}, errFrozen(passed[back])
		}
	}
}

// passedOver returns the moving shards between a cursor and the end of its page, which the group did not serve.
func passedOver(moving []shard.ID, served *shards, cursor []byte, page resp.Value) (passed []shard.ID) {
	from, end := shardOfCursor(cursor), shard.ID(shard.Count)
	if len(page.Elems) > 0 && string(page.Elems[0].Str) != "0" {
		end = shardOfCursor(page.Elems[0].Str)
	}
	for _, id := range moving {
		if from <= id && id < end && !served.has(id) {
			passed = append(passed, id)
		}
	}
	return passed
}

// AwaitEnd waits briefly until no shard is on its way, and returns false if one is. It does not wait for a shard that is yet
// to leave: its keys would then survive a flush, if the client has flushed their receiver already.
func (m *Moves) AwaitEnd() (ended bool) {
	if v := m.router.View(); slices.ContainsFunc(v.Moving, v.Serves) {
		return false
	}
	return await(movewait.Short, func() bool {
		v := m.router.View()
		pending := func(id shard.ID) bool { return v.Serves(id) || v.Awaits(id) }
		if slices.ContainsFunc(v.Moving, pending) {
			return false
		}
		frozen := m.unserved(slices.Clone(v.Moving))
		return len(frozen) == 0
	})
}

// await repeats a check until it succeeds, and returns false after the limit.
func await(limit time.Duration, check func() bool) bool {
	deadline := time.Now().Add(limit)
	for pause := firstPause; ; pause = min(2*pause, lastPause) {
		if succeeded := check(); succeeded {
			return true
		}
		if !time.Now().Before(deadline) {
			return false
		}
		time.Sleep(min(pause, time.Until(deadline)))
	}
}

// unserved removes the shards from a list that no longer move, or that some group serves. It asks the other leaders.
func (m *Moves) unserved(ids []shard.ID) []shard.ID {
	v := m.router.View()
	ids = slices.DeleteFunc(ids, func(id shard.ID) bool {
		_, moving := slices.BinarySearch(v.Moving, id)
		return !moving || v.Serves(id)
	})
	if len(ids) == 0 {
		return nil
	}
	var leaders []string
	for _, g := range v.Placed.Groups {
		if leader := v.Leaders[g.ID]; leader != "" {
			leaders = append(leaders, leader)
		}
	}
	for _, reply := range m.router.AskMembers(leaders, askServed) {
		if reply.Kind == resp.KindBulk && len(reply.Str) == len(shards{}) {
			ids = slices.DeleteFunc(ids, (*shards)(reply.Str).has)
		}
	}
	return ids
}

package client

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/shard"
)

// routes maps each shard to the group that presumably serves it. A stale route
// corrects itself: the wrong member answers with a redirect.
type routes struct {
	of [shard.Count]atomic.Pointer[group]
	// moving holds the time until which a shard counts as migrating, in ms
	// since start.
	moving [shard.Count]atomic.Int64
	start  time.Time

	mu     sync.Mutex
	groups []*group
}

// group returns the group of a shard, or nil.
func (r *routes) group(id shard.ID) *group { return r.of[id].Load() }

// movingFor is the time for which a shard counts as migrating after the last
// sign of it. It is slightly longer than a member delays commands for an
// arriving shard.
const movingFor = 2 * time.Second

func newRoutes() *routes { return &routes{start: time.Now()} }

// setMoving records a sign that a shard is migrating, or, with false, that it
// has arrived.
func (r *routes) setMoving(id shard.ID, is bool) {
	until := int64(0)
	if is {
		until = (time.Since(r.start) + movingFor).Milliseconds()
	} else if r.moving[id].Load() == 0 {
		return
	}
	r.moving[id].Store(until)
}

// lane returns the lane for a command on a shard: the usual lane unless the
// shard is migrating.
func (r *routes) lane(id shard.ID, usual int) int {
	if until := r.moving[id].Load(); until != 0 && until > time.Since(r.start).Milliseconds() {
		return laneMoving
	}
	return usual
}

// moved records that addr leads the group of a shard. It returns true if addr
// is in another group than the known one, because the client then needs new
// routes.
func (r *routes) moved(id shard.ID, addr string) (news bool) {
	if g := r.of[id].Load(); g != nil && g.lead(addr) {
		return false
	}
	r.setMoving(id, true)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, g := range r.groups {
		if g.lead(addr) {
			r.of[id].Store(g)
			return true
		}
	}
	g := newGroup([]string{addr})
	r.groups = append(r.groups, g)
	r.of[id].Store(g)
	return true
}

// slotRange is one entry of DISKV.ROUTES: a range of shards and their members,
// the leader first.
type slotRange struct {
	first, last shard.ID
	members     []string
	named       []namedMember // the members with a well-formed node id
}

// namedMember is a member with the content of its node id.
type namedMember struct {
	address string
	place
}

// parseNodeID parses 40 hex digits: 6 for display, 2 for the member, 16 for the cluster id
// and 16 for the group.
func parseNodeID(id string) (n namedMember, ok bool) {
	b, err := hex.DecodeString(id)
	if err != nil || len(b) != 20 {
		return n, false
	}
	n.member, n.group = uint64(b[3]), binary.BigEndian.Uint64(b[12:])
	return n, true
}

// install updates the routes from a reply of the member from. A shard that the
// reply omits keeps its route, because its group may only lack a leader. For
// other groups than its own, the member may know an older leader than the
// client does, so the client keeps its own.
func (r *routes) install(ranges []slotRange, from string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var groups []*group
	find := func(members []string) (g *group, known bool) {
		for _, known := range [][]*group{groups, r.groups} {
			for _, g := range known {
				if g.same(members) {
					return g, true
				}
			}
		}
		return newGroup(slices.Clone(members)), false
	}
	for _, sr := range ranges {
		g, known := find(sr.members)
		if !known || slices.Contains(g.members, from) {
			g.lead(sr.members[0])
		}
		if !slices.Contains(groups, g) {
			groups = append(groups, g)
		}
		for i := int(sr.first); i <= int(sr.last); i++ {
			if old := r.of[i].Swap(g); old != nil && old != g {
				r.setMoving(shard.ID(i), true)
			}
		}
	}
	for i := range r.of {
		if g := r.of[i].Load(); g != nil && !slices.Contains(groups, g) {
			groups = append(groups, g)
		}
	}
	r.groups = groups
}

// members returns the addresses of all known members.
func (r *routes) members() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var all []string
	for _, g := range r.groups {
		all = append(all, g.members...)
	}
	return all
}

// parseSlots parses the reply of DISKV.ROUTES from the member at addr.
func parseSlots(v Value, addr string) ([]slotRange, error) {
	if err := v.Err(); err != nil {
		return nil, err
	}
	if v.Kind != resp.KindArray {
		return nil, unexpected("DISKV.ROUTES", v)
	}
	var out []slotRange
	for _, e := range v.Elems {
		if e.Kind != resp.KindArray || len(e.Elems) < 3 || !isShard(e.Elems[0]) || !isShard(e.Elems[1]) || e.Elems[0].Int > e.Elems[1].Int {
			return nil, unexpected("DISKV.ROUTES", e)
		}
		sr := slotRange{first: shard.ID(e.Elems[0].Int), last: shard.ID(e.Elems[1].Int)}
		for _, m := range e.Elems[2:] {
			if m.Kind != resp.KindArray || len(m.Elems) < 2 || m.Elems[1].Kind != resp.KindInt {
				return nil, unexpected("DISKV.ROUTES", m)
			}
			member := memberAddress(string(m.Elems[0].Str), m.Elems[1].Int, addr)
			if shard.CheckAddress(member) != nil {
				continue // this client cannot reach it
			}
			sr.members = append(sr.members, member)
			if len(m.Elems) < 3 {
				continue
			}
			if n, ok := parseNodeID(string(m.Elems[2].Str)); ok {
				n.address = member
				sr.named = append(sr.named, n)
			}
		}
		if len(sr.members) == 0 {
			return nil, fmt.Errorf("DISKV.ROUTES: no usable address for shard %d", sr.first)
		}
		out = append(out, sr)
	}
	return out, nil
}

func isShard(v Value) bool { return v.Kind == resp.KindInt && v.Int >= 0 && v.Int < shard.Count }

// memberAddress joins a host and a port. If the host is missing or unspecified
// (0.0.0.0), it uses the address at which the client asked.
func memberAddress(host string, port int64, asked string) string {
	if strings.HasPrefix(host, "unix:") {
		return host
	}
	host = strings.Trim(host, "[]")
	if ip, err := netip.ParseAddr(host); host == "" || err == nil && ip.IsUnspecified() {
		if h, _, err := net.SplitHostPort(asked); err == nil && h != "unix" {
			host = h
		}
	}
	return net.JoinHostPort(host, strconv.FormatInt(port, 10))
}

// parseMoved parses "MOVED shard address". An IPv6 host may lack its brackets, as in Redis.
func parseMoved(text string) (addr string, ok bool) {
	f := strings.Fields(text)
	if len(f) != 3 || f[0] != verdict.Moved {
		return "", false
	}
	if n, err := strconv.ParseUint(f[1], 10, 16); err != nil || n >= shard.Count {
		return "", false
	}
	addr = f[2]
	if i := strings.LastIndexByte(addr, ':'); i > 0 {
		if _, err := netip.ParseAddr(addr[:i]); err == nil {
			addr = net.JoinHostPort(addr[:i], addr[i+1:])
		}
	}
	if shard.CheckAddress(addr) != nil {
		return "", false
	}
	return addr, true
}

// describe returns the groups in the order of their first shard.
func (r *routes) describe() []Group {
	r.mu.Lock()
	defer r.mu.Unlock()
	var out []Group
	place := make(map[*group]int)
	var last *group
	for i := range r.of {
		g := r.of[i].Load()
		if g == nil {
			last = nil
			continue
		}
		at, ok := place[g]
		if !ok {
			at = len(out)
			place[g] = at
			out = append(out, Group{Leader: g.leader(), Members: slices.Clone(g.members)})
		}
		id := shard.ID(i)
		if g != last {
			out[at].Shards = append(out[at].Shards, shard.Range{First: id, Last: id})
		}
		out[at].Shards[len(out[at].Shards)-1].Last = id
		last = g
	}
	return out
}

package admin

import (
	"diskv/internal/resp"
	"diskv/paxos"
	"diskv/replica"
)

// listMembers implements DISKV.MEMBERS LIST. Without the leader's answer it has no progress of the
// members, and may miss the last changes.
func (s *Service) listMembers(c Conn, args [][]byte) {
	list := s.askLeader(args[1:])
	if list.Err() != nil && s.Node.Do(func(r *replica.Replica) { list = s.memberList(r) }) != nil {
		list = errorValue(errStopped)
	}
	replyValue(c, list)
}

// addressAtLeader returns the address of a member in the leader's list. It is empty for a free place.
func (s *Service) addressAtLeader(c Conn, id paxos.ReplicaID) (address, refusal string) {
	list := s.insist(c, orderPatience, arguments("LIST"), nil)
	if list.Err() != nil {
		return "", string(list.Str)
	}
	for _, m := range (&record{list.Elems}).get("members").Elems {
		if r := (&record{m.Elems}); r.get("id").Int == int64(id) {
			address = string(r.get("address").Str)
		}
	}
	return address, ""
}

// record is an array of names and values.
type record struct{ fields []resp.Value }

func (r *record) add(name string, v resp.Value) { r.fields = append(r.fields, textValue(name), v) }

func (r *record) value() resp.Value { return resp.Value{Kind: resp.KindArray, Elems: r.fields} }

func (r *record) get(name string) resp.Value {
	for i := 0; i+1 < len(r.fields); i += 2 {
		if string(r.fields[i].Str) == name {
			return r.fields[i+1]
		}
	}
	return resp.Value{}
}

// memberList returns this member's answer to DISKV.MEMBERS LIST.
func (s *Service) memberList(r *replica.Replica) resp.Value {
	st, leader := r.Status(), -1
	if st.Members != nil {
		leader = s.opts.Index
	}
	members := resp.Value{Kind: resp.KindArray}
	for id := range st.Membership.All().All() {
		members.Elems = append(members.Elems, s.memberRecord(&st, id))
	}
	var list record
	list.add("group", intValue(s.opts.Group))
	list.add("number", intValue(st.Membership.Number))
	list.add("leader", intValue(leader))
	list.add("slot", intValue(st.Commit))
	list.add("members", members)
	return list.value()
}

func (s *Service) memberRecord(st *replica.Status, id paxos.ReplicaID) resp.Value {
	m := st.Membership
	address := m.Places[id].Address
	if m.Number == 0 {
		address = s.Router.PeerAddr(id)
	}
	var r record
	r.add("id", intValue(id))
	r.add("address", textValue(address))
	r.add("state", textValue(stateOf(m, id)))
	r.add("priority", intValue(m.Places[id].Priority))
	r.add("drained", intValue(boolInt(m.Places[id].Drained)))
	if st.Members == nil {
		return r.value()
	}
	var problem string
	connected := false
	for _, p := range s.Node.Peers() {
		if p.Peer == uint8(id) {
			connected, problem = p.Connected || p.Receiving, p.Problem
		}
	}
	progress, disk, health := st.Members[id], st.Disks[id], "behind"
	switch {
	case int(id) == s.opts.Index:
		health, progress.Held = "current", st.Last
	case !connected, !progress.Current && (!disk.Heard || disk.Silence > goneAfter):
		health = "silent"
	case progress.Current:
		health = "current"
	}
	r.add("health", textValue(health))
	r.add("slot", intValue(max(progress.Held, progress.Match)))
	r.add("snapshot_bytes", intValue(progress.Sending))
	r.add("snapshot_sent", intValue(progress.Sent))
	if problem != "" && health != "current" {
		r.add("problem", textValue(problem))
	}
	return r.value()
}

package admin

import (
	"diskv/internal/redis/resp"
	"diskv/paxos"
	"diskv/replica"
)

// listMembers implements DISKV.MEMBERS LIST. Without the leader's answer it has no progress of the
// members, and may miss the last changes.
func (s *Service) listMembers(c Conn, args [][]byte) {
	list := s.askLeader(args[1:])
	if list.Err() != nil {
		list = s.ownList()
	}
	replyValue(c, list)
}

// ownList gets this member's list from the event loop.
func (s *Service) ownList() resp.Value {
	var list resp.Value
	err := s.Node.Do(func(r *replica.Replica) { list = s.memberList(r) })
	if err != nil {
		return errorValue(errStopped)
	}
	return list
}

// addressAtLeader returns the address of a member in the leader's list. It is empty for a free place.
func (s *Service) addressAtLeader(c Conn, id paxos.ReplicaID) (address, refusal string) {
	list := s.insist(c, orderPatience, arguments("LIST"), nil)
	if list.Err() != nil {
		return "", string(list.Str)
	}
	for _, member := range fieldOf(list, "members").Elems {
		if fieldOf(member, "id").Int == int64(id) {
			return string(fieldOf(member, "address").Str), ""
		}
	}
	return "", ""
}

// record is an array of names and values.
type record struct{ fields []resp.Value }

// add appends a name and its value.
//
//go:noinline
func (r *record) add(name string, v resp.Value) { r.fields = append(r.fields, textValue(name), v) }

func (r *record) value() resp.Value { return resp.Value{Kind: resp.KindArray, Elems: r.fields} }

// fieldOf returns a field of the value of a record, or the zero value.
func fieldOf(v resp.Value, name string) resp.Value {
	for i := 0; i+1 < len(v.Elems); i += 2 {
		if string(v.Elems[i].Str) == name {
			return v.Elems[i+1]
		}
	}
	return resp.Value{}
}

// memberList returns this member's answer to DISKV.MEMBERS LIST.
func (s *Service) memberList(r *replica.Replica) resp.Value {
	st := r.Status()
	leading := st.Members != nil // only the leader knows the progress of the members
	leader := -1
	if leading {
		leader = s.opts.Index
	}
	members := resp.Value{Kind: resp.KindArray}
	for id := range st.Membership.All().All() {
		var member record
		s.addPlace(&member, &st, id)
		if leading {
			s.addProgress(&member, &st, id)
		}
		members.Elems = append(members.Elems, member.value())
	}
	var list record
	list.add("group", intValue(s.opts.Group))
	list.add("number", intValue(st.Membership.Number))
	list.add("leader", intValue(leader))
	list.add("slot", intValue(st.Commit))
	list.add("members", members)
	return list.value()
}

// addPlace adds the fields of a member that the whole group knows.
func (s *Service) addPlace(r *record, st *replica.Status, id paxos.ReplicaID) {
	place := st.Membership.Places[id]
	address := place.Address
	if st.Membership.Number == 0 { // the log has no addresses yet
		address = s.Router.PeerAddr(id)
	}
	r.add("id", intValue(id))
	r.add("address", textValue(address))
	r.add("state", textValue(stateOf(st.Membership, id)))
	r.add("priority", intValue(place.Priority))
	r.add("drained", intValue(boolInt(place.Drained)))
}

// addProgress adds the fields of a member that only the leader knows.
func (s *Service) addProgress(r *record, st *replica.Status, id paxos.ReplicaID) {
	connected, problem := s.linkTo(id)
	health := s.healthOf(st, id, connected)
	progress := st.Members[id]
	if int(id) == s.opts.Index {
		progress.Held = st.Last
	}
	r.add("health", textValue(health))
	r.add("slot", intValue(max(progress.Held, progress.Match)))
	r.add("snapshot_bytes", intValue(progress.Sending))
	r.add("snapshot_sent", intValue(progress.Sent))
	if problem != "" && health != "current" {
		r.add("problem", textValue(problem))
	}
}

// linkTo reports whether a stream to or from a member is open, and returns the last problem of the link.
func (s *Service) linkTo(id paxos.ReplicaID) (connected bool, problem string) {
	for _, p := range s.Node.Peers() {
		if p.Peer == uint8(id) {
			return p.Connected || p.Receiving, p.Problem
		}
	}
	return false, ""
}

// healthOf returns the leader's word for the state of a member.
func (s *Service) healthOf(st *replica.Status, id paxos.ReplicaID, connected bool) string {
	disk := st.Disks[id]
	heardLately := disk.Heard && disk.Silence <= goneAfter
	switch {
	case int(id) == s.opts.Index:
		return "current"
	case !connected:
		return "silent"
	case st.Members[id].Current:
		return "current"
	case heardLately:
		return "behind"
	}
	return "silent"
}

package migrate

import (
	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/shard"
)

// Report is the progress of a group. Each member returns it in reply to
// DISKV.SETTLED. A member reports only applied commands, which are chosen.
type Report struct {
	Group       shard.GroupID
	Settled     uint64 // all shards of the configs up to this one have arrived
	Drained     bool   // it keeps no shards for other groups
	Config      uint64 // the adopted config
	Leader      string // address; empty: unknown
	Leads       bool   // the answering member is the leader
	Incarnation uint64 // identifies the group since it formed or started anew
	Detached    bool   // it started anew and serves nothing yet
	Lineage     uint64 // of the adopted config
}

const reportFields = 9

// NewReport returns the report of a group, without its leader.
func NewReport(h kv.Migration, incarnation uint64) Report {
	r := Report{Group: h.Group, Settled: h.Settled, Drained: len(h.Outgoing) == 0, Incarnation: incarnation, Detached: h.Detached}
	if h.Config != nil {
		r.Config, r.Lineage = h.Config.Num, h.Config.Lineage
	}
	return r
}

// describes reports whether r comes from the expected group. Another group, or
// another copy of the cluster, may have taken over an address.
func (r *Report) describes(id shard.GroupID, lineage uint64) bool {
	return r.Group == id && (r.Config == 0 || r.Lineage == lineage)
}

// Append appends the reply. more is the number of fields that the caller
// appends after it.
func (r *Report) Append(dst []byte, more int) []byte {
	dst = resp.AppendArray(dst, reportFields+more)
	dst = resp.AppendInt(dst, int64(r.Group))
	dst = resp.AppendInt(dst, int64(r.Settled))
	dst = appendBool(dst, r.Drained)
	dst = resp.AppendInt(dst, int64(r.Config))
	dst = resp.AppendBulkString(dst, r.Leader)
	dst = appendBool(dst, r.Leads)
	dst = resp.AppendInt(dst, int64(r.Incarnation))
	dst = appendBool(dst, r.Detached)
	return resp.AppendInt(dst, int64(r.Lineage))
}

func appendBool(dst []byte, v bool) []byte {
	if v {
		return resp.AppendInt(dst, 1)
	}
	return resp.AppendInt(dst, 0)
}

// ReadReport parses a reply of [Report.Append]. It also returns the additional
// fields.
func ReadReport(v resp.Value) (r Report, more []resp.Value, ok bool) {
	e := v.Elems
	if len(e) < reportFields {
		return Report{}, nil, false
	}
	return Report{
		Group: shard.GroupID(e[0].Int), Settled: uint64(e[1].Int), Drained: e[2].Int != 0, Config: uint64(e[3].Int),
		Leader: string(e[4].Str), Leads: e[5].Int != 0, Incarnation: uint64(e[6].Int), Detached: e[7].Int != 0,
		Lineage: uint64(e[8].Int),
	}, e[reportFields:], true
}

package relay

import "diskv/internal/redis/resp"

// Check is the option of [Begin] that asks for the [Traffic] of other connections. It takes their tokens as one
// argument, with spaces between them, because a client without a login may send only a few arguments. The index of their
// member may follow. Another member then passes the question on.
const Check = "CHECK"

// MaxChecked is the largest number of tokens in one [Check].
const MaxChecked = 200

// Traffic is a member's view of a relay.
type Traffic struct {
	Open          bool  // the member has the relay; otherwise the rest is zero
	Read, Written int64 // bytes since the relay was opened, without those of TLS
	Reading       bool  // the member waits for a command
	Writing       bool  // it waits until it can send more
}

// Append appends the traffic as an array of numbers, which is empty unless the relay is open.
func (t Traffic) Append(dst []byte) []byte {
	if !t.Open {
		return resp.AppendArray(dst, 0)
	}
	flag := map[bool]int64{true: 1}
	dst = resp.AppendArray(dst, 4)
	for _, n := range [...]int64{t.Read, t.Written, flag[t.Reading], flag[t.Writing]} {
		dst = resp.AppendInt(dst, n)
	}
	return dst
}

// ParseTraffic is the reverse of [Traffic.Append].
func ParseTraffic(v resp.Value) Traffic {
	n := v.Elems
	if len(n) < 4 {
		return Traffic{}
	}
	return Traffic{Open: true, Read: n[0].Int, Written: n[1].Int, Reading: n[2].Int != 0, Writing: n[3].Int != 0}
}

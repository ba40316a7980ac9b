package pubsub

import (
	"diskv/internal/redis/resp"
	"diskv/internal/state/audience"
)

// The reply to DISKV.MEMBER COUNT has the id of a group, and then an array for each channel: the number of its subscribers in the
// whole group, followed by each matching pattern and the number of its subscribers.

// AppendGroupCounts appends that reply. It waits for nobody, so its counts may be outdated.
func (d *Directory) AppendGroupCounts(dst []byte, group int64, channels [][]byte, match func(pattern, name []byte) bool) []byte {
	dst = resp.AppendInt(resp.AppendArray(dst, 1+len(channels)), group)
	for _, name := range channels {
		r := d.count(audience.Uncounted{Kind: audience.Channel, Name: name}, match)
		dst = resp.AppendInt(resp.AppendArray(dst, 1+2*len(r.ByPattern)), r.Direct)
		for pattern, n := range r.ByPattern {
			dst = resp.AppendInt(resp.AppendBulkString(dst, pattern), n)
		}
	}
	return dst
}

// RaiseToGroupCounts replaces the counts of channels by their sums in such replies, where those are higher. Of the members of
// one group, the one that knows most subscribers counts.
func RaiseToGroupCounts(counts []audience.Receivers, replies []resp.Value) {
	for i := range counts {
		byGroup := map[int64]audience.Receivers{}
		for _, reply := range replies {
			if len(reply.Elems) != 1+len(counts) {
				continue
			}
			group, r := reply.Elems[0].Int, readReceivers(reply.Elems[1+i].Elems)
			if total(r) > total(byGroup[group]) {
				byGroup[group] = r
			}
		}
		var sum audience.Receivers
		for _, r := range byGroup {
			AddReceivers(&sum, r)
		}
		if total(sum) > total(counts[i]) {
			counts[i] = sum
		}
	}
}

func readReceivers(row []resp.Value) (r audience.Receivers) {
	if len(row) == 0 {
		return r
	}
	r.Direct = row[0].Int
	for i := 1; i+1 < len(row); i += 2 {
		r.AddPattern(row[i].Str, row[i+1].Int)
	}
	return r
}

// AddReceivers adds further receivers of a channel.
func AddReceivers(sum *audience.Receivers, more audience.Receivers) {
	sum.Direct += more.Direct
	for pattern, n := range more.ByPattern {
		sum.AddPattern([]byte(pattern), n)
	}
}

func total(r audience.Receivers) int64 {
	sum := r.Direct
	for _, n := range r.ByPattern {
		sum += n
	}
	return sum
}

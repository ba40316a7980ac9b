package redis

import "diskv/server/route"

// relay passes on the long reply of a forwarded read.
func (c *client) relay(req *request, reply *route.LongReply) {
	r := c.joinReaders(nil)
	defer r.End()
	out, converter := c.newOutflow(r), req.Converter()
	var converted []byte
	err := reply.Each(func(part []byte) bool {
		if !c.state.resp3 {
			converted, _ = converter.Append(converted[:0], part) // the link has checked the frames
			part = converted
		}
		return !out.add(part) || out.step(0)
	})
	if err != nil && out.refusal == "" {
		out.refusal = "CLUSTERDOWN the read was forwarded, but its reply broke off; try again: " + err.Error()
	}
	req.away = true
	req.stats.Forwarded()
	out.end(req)
	c.untracked(req.keys)
}

package pipeline

import (
	"fmt"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/server/route"
)

// A long reply of another member passes this one in parts, so that many of them fit into its memory.

const errWriteBrokeOff = "UNKNOWNRESULT the command was forwarded and executed, but its reply broke off"

// relay passes on the long reply to a forwarded command.
func (w *Replies) relay(req *request, reply *route.LongReply) {
	ifOwed := owedLink
	if req.Write {
		ifOwed = owedView // no refusal can replace this reply
	}
	r, from := w.addReader(nil, ifOwed) // another member runs the command
	defer r.End()
	out := w.newOutflow(r, from)
	if req.Write && (out.whole || w.out.Withholds()) {
		w.relayWhole(req, reply)
		return
	}
	err := out.relay(req.Converter(), reply)
	if err != nil && req.Write && !out.left {
		if repeated := reply.Repeat(); repeated {
			w.out.Rewind(out.mark)
			return
		}
	}
	switch {
	case err == nil && out.refusal == "":
	case req.Write:
		out.refusal = errWriteBrokeOff
	case out.refusal != "":
	case w.out.Owes(): // later writes may run, so no library must repeat the pipeline
		out.refusal = fmt.Sprintf(verdict.ReadBrokeOffFormat, err)
	default:
		out.refusal = "CLUSTERDOWN the read was forwarded, but its reply broke off; try again: " + err.Error()
	}
	req.away = true
	req.Stats.Forwarded()
	out.end(req)
	if req.Write {
		w.noteWrite(req)
	}
	w.session.Invalidate(req.keys)
}

// relay adds the parts of a long reply, up to a refusal. The error is that of the link.
func (o *outflow) relay(converter resp.Converter, reply *route.LongReply) error {
	var converted []byte
	return reply.Each(func(part []byte) bool {
		if !o.session.State.RESP3 {
			converted, _ = converter.Append(converted[:0], part) // the link has checked the frames
			part = converted
		}
		if due := o.add(part); !due {
			return true
		}
		return o.step(0)
	})
}

// relayWhole is relay for the reply to a write that must be complete before it leaves.
func (w *Replies) relayWhole(req *request, reply *route.LongReply) {
	var whole []byte
	err := reply.Each(func(part []byte) bool {
		whole = append(whole, part...)
		return true
	})
	if err != nil {
		if repeated := reply.Repeat(); repeated {
			return
		}
		whole = resp.AppendError(nil, errWriteBrokeOff)
	}
	w.completeForwarded(req, whole)
}

// completeForwarded answers a request with the whole reply of another member.
func (w *Replies) completeForwarded(req *request, reply []byte) {
	req.reply = reply
	req.away = true
	req.Stats.Forwarded()
	w.complete(req, w.member.Node.Uptime())
	w.session.Invalidate(req.keys)
}

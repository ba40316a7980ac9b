package sim

import (
	"diskv/internal/redis/relay"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/settle"
	"diskv/internal/redis/verdict"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/route"
)

// This file translates between the replica and package settle, for the connections of archivists and for relays.

// The errors of a member.
const (
	replyUnknown     = "-UNKNOWNRESULT the outcome is open\r\n"
	replyNoLeader    = "-CLUSTERDOWN no leader\r\n"
	replyNotExecuted = "-TRYAGAIN the command was not executed\r\n"
	replyLowDisk     = "-MISCONF the disks are low\r\n" // lowDiskError with the code that diskvd gives it
	replyLost        = "-ERR this read was not executed, but a later write may have been\r\n"
)

// outcomeOf describes the reply of a replica to package settle.
func outcomeOf(r replica.Reply) settle.Outcome {
	switch r.Outcome {
	case replica.Done:
		return outcomeOfReply(r)
	case replica.Deferred:
		return settle.SentBack
	case replica.NotLeader:
		return settle.Elsewhere
	case replica.Overloaded:
		return settle.Overloaded
	case replica.NoLeader:
		return settle.NoLeader
	default:
		return settle.Unknown
	}
}

func outcomeOfReply(r replica.Reply) settle.Outcome {
	switch {
	case sentBack(r.Data):
		return settle.SentBack
	case verdict.InvitesRetry(relay.Code(r.Data)):
		return settle.Retry
	case isError(r.Data) && r.Slot == 0:
		return settle.Refused
	}
	return settle.Executed
}

// replyAfter returns what the client gets for a step that does not repeat its request.
func replyAfter(step settle.Step, reply []byte) []byte {
	switch step.Action {
	case settle.Answer, settle.Publish:
	case settle.AnswerUnknown:
		reply = []byte(replyUnknown)
	case settle.AnswerLost:
		reply = []byte(replyLost)
	case settle.RefuseNoLeader:
		reply = []byte(replyNoLeader)
	default:
		reply = []byte(replyNotExecuted)
	}
	if step.Overtaken && isError(reply) {
		return resp.AppendValue(nil, route.WithoutRetry(must(parseReply(reply))))
	}
	return reply
}

// describe describes a command to a stop.
func describe(p *kv.Prepared) settle.Request {
	return settle.Request{Logged: p.Write, Changes: p.Write && !p.OnlyReads(), Keys: p}
}

// drawReplyBound returns a tiny bound, the least one of a member, or mostly its largest one.
func drawReplyBound(d dice) uint32 {
	switch d.IntN(6) {
	case 0:
		return 32
	case 1:
		return 64 << 10
	}
	return 4 << 20
}

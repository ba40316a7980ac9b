package cursors

import (
	"fmt"
	"strconv"

	"diskv/internal/redis/resp"
	"diskv/internal/state/paging"
	"diskv/paxos"
)

// Command is the name of the request between members: DISKV.CURSOR id owner count. Its reply is that for the client, as a string.
const Command = "diskv.cursor"

// deleteCount stands for FT.CURSOR DEL.
const deleteCount = -1

// answer answers a request for a cursor of any member.
func (t *Table) answer(req paging.Request, wanted func() bool) []byte {
	member := paxos.ReplicaID(req.ID & (1<<memberBits - 1))
	if member == t.env.Self || member >= paxos.MaxReplicas || req.ID>>memberBits == 0 {
		return t.answerHere(req, wanted)
	}
	reply, err := t.ask(member, req)
	if err == nil {
		return reply
	}
	lost := fmt.Sprintf("%s: member %d does not answer (%v); repeat FT.AGGREGATE", req.Missing(), member, err)
	req.Delete = true
	go func() { _, _ = t.ask(member, req) }() // if this fails too, MAXIDLE ends the cursor
	return resp.AppendError(nil, lost)
}

func (t *Table) ask(member paxos.ReplicaID, req paging.Request) ([]byte, error) {
	if req.Delete {
		req.Count = deleteCount
	}
	reply, err := t.env.Ask(member, [][]byte{[]byte(Command), strconv.AppendInt(nil, req.ID, 10), []byte(req.Owner), []byte(strconv.Itoa(req.Count))})
	if err != nil {
		return nil, err
	}
	return reply.Str, reply.Err()
}

// AnswerMember returns the reply to a [Command] with its three arguments. The caller has checked that a member sends it.
func (t *Table) AnswerMember(args [][]byte) []byte {
	id, okID := resp.ParseInt(args[1])
	count, okCount := resp.ParseInt(args[3])
	if !okID || !okCount || count < deleteCount {
		return resp.AppendError(nil, "ERR value is not an integer or out of range")
	}
	req := paging.Request{ID: id, Owner: string(args[2]), Delete: count == deleteCount, Count: int(count)}
	return resp.AppendBulk(nil, t.answerHere(req, t.running))
}

func (t *Table) running() bool {
	select {
	case <-t.env.Done:
		return false
	default:
		return true
	}
}

package pipeline

import (
	"bytes"

	"diskv/internal/redis/relay"
	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/server/internal/command"
	"diskv/server/internal/session"
)

// A handler such as EXEC, WATCH or MIGRATE needs the state, but has no access to it. So it sends commands of the
// store as its steps. They take the way of any other command, with forwarding and the user's rights.

// executeArgs executes a command of the state machine as a step of a handler. Only the
// commands after MULTI need a permission of their own. On a relay, the first step of EXEC takes its number.
func (p *Pipeline) executeArgs(args [][]byte) {
	var cmd command.Command
	var prefix relay.Prefix
	if p.next.Spec == command.Exec {
		prefix = p.resolver.prefix
		p.resolver.prefix = relay.Prefix{}
	}
	p.resolver.resolve(&cmd, p.session.Table, args, &prefix)
	cmd.Request.Step = true
	cmd.Request.Silent = p.replies.mute.silent
	if cmd.Named != command.Transaction || p.session.Migrating {
		p.session.Sign(&cmd.Request.Prepared, p.session.StepSender())
	}
	if cmd.Refusal != "" {
		p.executor.reject(&cmd.Request, p.session.Abort(&cmd))
		return
	}
	if cmd.Named == command.Transaction {
		p.encodeLarge(&cmd)
	}
	p.executor.execute(&cmd.Request, none)
}

// executeNow executes a command outside a batch. It sends nothing, and leaves the reply
// at the end of the output.
func (p *Pipeline) executeNow(args [][]byte) {
	p.replies.capturing = true
	p.executeArgs(args)
	p.executor.finishBatch()
	p.replies.capturing = false
}

// Ask executes a command and returns its reply without sending it to the client.
func (p *Pipeline) Ask(args [][]byte) resp.Value { return valueOf(p.capture(args)) }

// capture is Ask for the reply as the client would get it.
func (p *Pipeline) capture(args [][]byte) []byte {
	start := p.out.Len()
	p.executeNow(args)
	reply := bytes.Clone(p.out.Since(start))
	p.out.Truncate(start)
	return reply
}

func valueOf(captured []byte) resp.Value {
	v, err := resp.NewReplyReader(bytes.NewReader(captured), resp.ReplyOptions{}).ReadReply()
	if err != nil {
		return resp.Value{Kind: resp.KindError, Str: []byte("UNKNOWNRESULT the command may have been executed, but its reply cannot be passed on: " + err.Error())}
	}
	return v
}

// AskLeader executes a step of the client's command at the leader, even without --forward.
// Clients of a cluster send CONFIG SET and ACL SETUSER to every member.
func (p *Pipeline) AskLeader(purpose kv.Purpose, args [][]byte) resp.Value {
	if refusal := p.session.SetPurpose(purpose); refusal != "" {
		return command.ErrorValue(refusal)
	}
	if p.member.Router.View().Leading {
		return p.Ask(args)
	}
	return p.forwardArgs(args, p.session.StepSender())
}

// forwardArgs has the responsible member execute a command, and returns its reply.
func (c *client) forwardArgs(args [][]byte, by session.Sender) resp.Value {
	prepared, refusal := kv.Prepare(args)
	if refusal != nil {
		return command.ErrorValue(command.ErrorText(refusal))
	}
	c.session.Sign(&prepared, by)
	var reply resp.Value
	c.member.Router.Forward([]*kv.Prepared{&prepared}, func(_ int, v resp.Value) { reply = v })
	return reply
}

// PassToLeader has the leader answer a handler's command: by forwarding, or with a redirect.
func (p *Pipeline) PassToLeader(spec *kv.Spec, args [][]byte) {
	req := &command.Request{Prepared: kv.Prepared{Spec: spec, Command: kv.Command{Args: args}}, Begun: p.member.Node.Uptime()}
	req.Silent = p.replies.mute.silent
	d := p.member.Router.View().Locate(&req.Prepared)
	d.Applied = false
	p.executor.elsewhere(req, d)
}

// Resolve returns the command for some arguments, without executing it.
func (p *Pipeline) Resolve(args [][]byte) *command.Command {
	cmd := new(command.Command)
	p.resolver.resolve(cmd, p.session.Table, args, nil)
	return cmd
}

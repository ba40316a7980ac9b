package pipeline

import (
	"bytes"

	"diskv/internal/redis/verdict"
	"diskv/kv"
	"diskv/server/internal/command"
	"diskv/server/route"
)

// An obstacle keeps a command from simply joining the batch for this member.
//
// A poller and a client's goroutine must apply the same rules, but only the goroutine may wait. So the two methods
// named check find the first obstacle, and never block. A poller gives up at any obstacle. The goroutine deals with it: it
// refuses the command, sends it on another way, or waits and then continues with the checks behind that obstacle.
type obstacle uint8

// The obstacles, in the order of their checks.
const (
	none obstacle = iota

	// Those of the connection.
	badInput
	httpRequest
	earlierReads // a pause may begin while they run
	paused
	unchecked // the user's rights need a closer look
	onlyListening
	unsharedScript
	inTransaction
	outsideLog
	invalid
	monitored
	mayBlock

	// Those of the destination. The steps of handlers meet only these.
	allGroups
	leftCluster
	movingShards
	sharedPrograms
	unsettled // the shard is on its way, or the next leader is not known yet
	publication
	otherMember
	refusedWrite
	stopped
	lowDisk
)

// check returns the first obstacle of the connection behind the one that a command has passed.
func (p *Pipeline) check(cmd *command.Command, passed obstacle) obstacle {
	switch s := p.session; {
	case p.err != nil:
		return badInput
	case cmd.Named == nil && isHTTP(cmd.Args):
		return httpRequest
	case passed < earlierReads && p.executor.followsReads(&cmd.Request):
		return earlierReads
	case passed < paused && p.paused(cmd):
		return paused
	case passed < unchecked && !s.Permits(cmd):
		return unchecked
	case s.OnlyListens() && cmd.Refusal == "" && cmd.Spec.Flags&kv.WhileSubscribed == 0:
		return onlyListening
	case passed < unsharedScript && p.namesUnshared(cmd):
		return unsharedScript
	case s.Queues(cmd):
		return inTransaction
	case cmd.Handler != "":
		return outsideLog
	case cmd.Refusal != "":
		return invalid
	case passed < monitored && p.member.Monitors.Any():
		return monitored
	case p.executor.waits(cmd):
		return mayBlock
	}
	return none
}

// check returns the first obstacle on the way to a destination behind the one that a request has passed. It
// also returns the error if the obstacle is a refusal.
func (e *executor) check(req *command.Request, d route.Destination, passed obstacle) (_ obstacle, refusal string) {
	switch {
	case passed < allGroups && e.spansGroups(req):
		return allGroups, ""
	case e.asksDrainedGroup(req):
		return leftCluster, verdict.LeftCluster
	case passed < movingShards && e.mayMissShards(req):
		return movingShards, ""
	case passed < sharedPrograms && e.waitsForPrograms(req):
		return sharedPrograms, ""
	case passed < unsettled && (d.Arriving || e.lacksLeader(d) && e.needsLeader(req, d)):
		return unsettled, ""
	case req.Publishes() && e.publishesHere(req):
		return publication, ""
	case !e.runsHere(req, d):
		return otherMember, ""
	}
	if refusal := e.member.refuseForDisk(req); refusal != "" && !e.tries(req) {
		return refusedWrite, refusal
	}
	if refusal := e.replies.stop.refusal(req); refusal != "" {
		return stopped, refusal
	}
	if refusal := e.refusalBehindTrial(req); refusal != "" && !e.tries(req) {
		return stopped, refusal
	}
	if passed < lowDisk && e.member.needsScreening(req) && !e.tries(req) {
		return lowDisk, ""
	}
	return none, ""
}

// needsLeader reports whether this member can neither run nor publish a request.
func (e *executor) needsLeader(req *command.Request, d route.Destination) bool {
	publishes := req.Publishes() && e.publishesHere(req)
	return !publishes && !e.runsHere(req, d)
}

// handle deals with the obstacles of the connection behind passed, and then executes a command.
func (p *Pipeline) handle(cmd *command.Command, passed obstacle) {
	switch req := &cmd.Request; p.check(cmd, passed) {
	case badInput:
		p.refuseInput(p.err)
	case httpRequest:
		p.quitWith("ERR this port speaks the Redis protocol and not HTTP: the status page and /metrics are at the address of --http")
	case earlierReads:
		p.executor.settleReads(req)
		p.handle(cmd, earlierReads)
	case paused:
		resumed := p.executor.awaitUnpause(cmd)
		if resumed {
			p.handle(cmd, paused)
		}
	case unchecked:
		p.session.Authorize(cmd)
		p.quitIfExpelled()
		p.handle(cmd, unchecked)
	case onlyListening:
		cmd.Refusal = errOnlyListens(cmd)
		p.refuse(cmd)
	case unsharedScript:
		p.shareScripts(cmd)
		p.handle(cmd, unsharedScript)
	case inTransaction:
		p.queue(cmd)
	case outsideLog:
		p.runHandler(cmd)
	case invalid:
		p.refuse(cmd)
	case monitored:
		p.announce(cmd)
		p.handle(cmd, monitored)
	case mayBlock:
		p.executor.popOrBlock(req)
	default:
		p.encodeLarge(cmd)
		p.executor.execute(req, none)
	}
}

// execute deals with the obstacles of the destination behind passed, and then adds a request to the batch.
func (e *executor) execute(req *command.Request, passed obstacle) {
	var d route.Destination
	if passed == unsettled {
		d = e.awaitDestination(&req.Prepared, e.outlastsMoves())
	} else {
		d = e.member.Router.View().Locate(&req.Prepared)
	}
	switch found, refusal := e.check(req, d, passed); found {
	case allGroups:
		e.executeInAllGroups(req)
	case movingShards:
		e.executeBesideMoves(req)
	case sharedPrograms:
		e.executeWithPrograms(req)
	case unsettled:
		e.finishBatch() // the commands before it need not wait
		e.execute(req, unsettled)
	case publication:
		e.enqueuePublication(req)
	case otherMember:
		e.elsewhere(req, d)
	case refusedWrite, stopped, leftCluster:
		e.reject(req, refusal)
	case lowDisk:
		e.executeScreened(req)
	default:
		e.enqueue(req, e.kindHere(req))
	}
}

// tryExecute is execute for a request that meets no obstacle and fits into the batch. Otherwise it returns false.
func (e *executor) tryExecute(req *command.Request) bool {
	found, _ := e.check(req, e.member.Router.View().Locate(&req.Prepared), none)
	if found != none || req.CountsFirst || asksIdleTime(req) {
		return false
	}
	return e.add(req, e.kindHere(req))
}

// isHTTP reports whether a command is a line of an HTTP request. The server then stops
// reading the connection. Otherwise a web page could make a visitor's browser send
// commands in the request body.
func isHTTP(args [][]byte) bool {
	return bytes.EqualFold(args[0], []byte("POST")) || bytes.EqualFold(args[0], []byte("Host:"))
}

// errOnlyListens returns the error for a command that a subscriber with RESP2 may not send.
func errOnlyListens(cmd *command.Command) string {
	name := cmd.Named.Name
	if cmd.Spec != cmd.Named {
		name += "|" + cmd.Spec.Name
	}
	return "ERR Can't execute '" + name + "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context"
}

package follow

import (
	"context"
	"errors"
	"strings"
	"sync"

	"diskv/internal/redis/resp"
	"diskv/internal/state/switchover"
	"diskv/internal/state/upstream"
	"diskv/server/node"
)

// A tool that reaches a source proves nothing about the members. They have other routes, other CA certificates and
// another 127.0.0.1. Any of them may lead later, so each tries the source before a move.

// Attempt is what a member has found at a source.
type Attempt struct {
	Run     string // the run_id of the server that has answered
	Problem string // why this member could not follow it
	Primary string // that most Sentinels name; empty if none has answered
}

// Try connects to the source and the Sentinels of a start, as this member would as the leader. It changes nothing,
// and asks for no copy.
func Try(n *node.Node, start *switchover.Edit) (a Attempt) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		select {
		case <-n.Done():
			cancel()
		case <-ctx.Done():
		}
	}()
	var asking sync.WaitGroup
	asking.Go(func() { a.Primary = majority(NewSentinelWatcher(n).askAll(ctx, start.Sentinels, map[string]*socket{})) })
	run, err := trySource(ctx, n, &upstream.State{Address: start.Source, Login: start.Login})
	asking.Wait()
	a.Run = run
	if with, ok := errors.AsType[advised](err); ok {
		err = with.error // the remedy is one for REPLICAOF
	}
	if err != nil {
		a.Problem = problemOf(err.Error(), start.Login)
	}
	return a
}

func trySource(ctx context.Context, n *node.Node, source *upstream.State) (run string, _ error) {
	const buffer = 4 << 10
	if err := lacksDisk(n); err != nil {
		return "", err
	}
	s, err := dial(ctx, n.Options(), source.Address, source, buffer)
	if err != nil {
		return "", err
	}
	defer s.close()
	i, err := s.info("server")
	if err != nil {
		return "", err
	}
	return i["run_id"], s.tryReplication()
}

// tryReplication sends wrong forms of the commands of a replica. A server complains of the form only if the user may run the command.
func (s *socket) tryReplication() error {
	for _, call := range []string{"REPLCONF odd", "PSYNC ? -1 FAILOVER"} {
		_, err := s.ask(strings.Fields(call)...)
		reply, isReply := errors.AsType[resp.ErrorReply](err)
		if !isReply || reply.Code() == "NOPERM" || strings.Contains(string(reply), "unknown command") {
			return err
		}
	}
	return nil
}

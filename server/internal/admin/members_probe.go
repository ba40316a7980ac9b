package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"syscall"
	"time"

	"diskv/internal/redis/resp"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/join"
)

// A group that cannot spare a member may still move it, if it runs at its new address already. The leader has to answer
// each step of an order within leaderPatience, but a new connection may take longer. So the probe of that address
// outlasts the step, and a later step takes its result.

const (
	// probeWait leaves most of leaderPatience for the order itself.
	probeWait = leaderPatience / 2
	// probeTimeout ends a probe, and the life of its result.
	probeTimeout = 5 * time.Second
)

// errProbing means that a probe has no result yet.
var errProbing = errors.New("no answer yet")

// arrivals has the probe of each member's new address, until a step has taken its result.
type arrivals struct {
	mu     sync.Mutex
	probes [paxos.MaxReplicas]*arrival
}

type arrival struct {
	address string
	begun   time.Time
	done    chan struct{} // closed when the following fields are set
	present bool
	unknown error
}

// await starts a probe unless one runs, and waits briefly. With an error it is unknown whether the member is present.
func (all *arrivals) await(id paxos.ReplicaID, address string, probe func() (bool, error)) (present bool, unknown error) {
	a := all.start(id, address, probe)
	select {
	case <-time.After(probeWait):
		return false, errProbing
	case <-a.done:
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.probes[id] == a {
		all.probes[id] = nil
	}
	return a.present, a.unknown
}

func (all *arrivals) start(id paxos.ReplicaID, address string, probe func() (bool, error)) *arrival {
	all.mu.Lock()
	defer all.mu.Unlock()
	if a := all.probes[id]; a != nil && a.address == address && time.Since(a.begun) < probeTimeout+leaderPatience {
		return a
	}
	a := &arrival{address: address, begun: time.Now(), done: make(chan struct{})}
	all.probes[id] = a
	go func() {
		a.present, a.unknown = probe()
		close(a.done)
	}()
	return a
}

// runsAt reports whether a member of this group runs at an address. With an error that is unknown.
func (s *Service) runsAt(member paxos.ReplicaID, address string) (bool, error) {
	ctx, cancel := context.WithTimeoutCause(context.Background(), probeTimeout, fmt.Errorf("no answer within %v", probeTimeout))
	defer cancel()
	go func() {
		select {
		case <-s.Node.Done():
			cancel()
		case <-ctx.Done():
		}
	}()
	conn, err := join.Dial(ctx, s.opts.Credentials(), address)
	if errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	var reply resp.Value
	if err == nil {
		reply, err = conn.Do("INFO", "diskv")
	}
	if err != nil || reply.Err() != nil {
		return false, cmp.Or(context.Cause(ctx), err, reply.Err())
	}
	info, id := resp.InfoFields(reply.Str), s.Node.Dir().Identity()
	return info["cluster_id"] == id.Cluster.String() && info["group"] == fmt.Sprint(id.Group) && info["member"] == fmt.Sprint(member), nil
}

// unlessUnknown returns the error of a move, unless it is a refusal that may only follow from a probe without a result.
func unlessUnknown(err, unknown error, o *order) error {
	switch {
	case unknown == nil, errors.Is(err, replica.ErrPending), errors.Is(err, replica.ErrNotLeader):
		return err
	case errors.Is(unknown, errProbing):
		return fmt.Errorf("%w: the leader waits for an answer from %s", replica.ErrPending, o.Address)
	}
	return fmt.Errorf("the leader cannot tell whether member %d runs at %s (%w): check that address and the network, and repeat the command; if it does not run there: %w",
		o.ID, o.Address, unknown, err)
}

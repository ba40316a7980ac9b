package join

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"diskv/server/config"
	"diskv/server/transport"
)

const describeTimeout = 2 * time.Second

// Scout asks the other peers of an empty member whether it can still be one of their founders.
type Scout struct {
	o           config.Options
	credentials transport.Credentials
}

// NewScout returns the scout of a member that has Peers.
func NewScout(o config.Options) (*Scout, error) {
	o.Logger = slog.New(slog.DiscardHandler) // the node reports on the same options
	if err := o.Complete(); err != nil {
		return nil, err
	}
	if err := o.LoadTLS(); err != nil {
		return nil, err
	}
	return &Scout{o, o.Credentials()}, nil
}

// Late reports whether a peer belongs to a group that has changed, or that formed with another number
// of members. The position in Peers then means nothing, and the member must ask for its place.
func (s *Scout) Late(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, describeTimeout)
	defer cancel()
	var late atomic.Bool
	var asking sync.WaitGroup
	for i, peer := range s.o.Peers {
		if i == s.o.Index {
			continue
		}
		asking.Go(func() {
			conn, err := Dial(ctx, s.credentials, peer)
			if err != nil {
				return
			}
			if group, err := ask(conn, peer, "DESCRIBE"); err == nil && (group.Number > 0 || group.Size != len(s.o.Peers)) {
				late.Store(true)
				cancel()
			}
		})
	}
	asking.Wait()
	return late.Load()
}

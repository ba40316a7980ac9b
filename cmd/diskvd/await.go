package main

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"diskv/datadir"
	"diskv/server"
	"diskv/server/join"
)

// With --await-place, a supervisor starts all members with one list of the present addresses, and
// only diskvctl member changes the group. An empty member cannot tell from that list whether it is a
// founder. It starts as one, until a peer shows that the list is not that of the founders.

// errLatecomer ends the start of an empty member as a founder.
var errLatecomer = errors.New("the group has not formed with these --peers")

// chooseEntrance sets Join for a member with --await-place that must ask the group for its place.
func (o *serveOptions) chooseEntrance(out *server.Options) {
	peers, _ := joinLists("--peers", o.peers, true)
	p := datadir.ReadPlace(nil, out.Dir)
	retired := p != nil && p.Retired != ""
	if retired {
		o.warnings.add(p.Retired + ", so it waits for a new place: switch it off, or run diskvctl member add")
	}
	switch {
	case len(out.Join) > 0:
	case retired && len(peers) < 2:
		out.Join = slices.DeleteFunc(p.Addresses, func(a string) bool { return a == "" })
	case retired:
		out.Join = peers
	case datadir.Unplaced(nil, out.Dir) && (o.latecomer || !slices.Contains(peers, cmp.Or(out.Advertise, out.Listen))):
		out.Join = peers
	}
}

// comesBack reports whether a member that has ended with an error waits for a new place.
func (o *serveOptions) comesBack(err error) bool {
	if !o.opts.AwaitPlace || !errors.As(err, new(*datadir.RetiredError)) {
		return false
	}
	p := datadir.ReadPlace(nil, o.opts.Dir)
	if p == nil {
		return datadir.Unplaced(nil, o.opts.Dir)
	}
	// Without the mark, or without somebody to ask, the next start would end in the same way.
	return p.Retired != "" && (len(o.join) > 0 || len(o.peers) > 0 || slices.ContainsFunc(p.Addresses, func(a string) bool { return a != "" }))
}

// whileFounder returns a context that ends with errLatecomer if an empty member with --await-place
// turns out to be no founder. The first round of questions precedes the return.
func whileFounder(parent context.Context, opts server.Options) (ctx context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(parent)
	var asking sync.WaitGroup
	stop = func() {
		cancel(nil)
		asking.Wait()
	}
	empty := func() bool { return datadir.Unplaced(nil, opts.Dir) }
	if !opts.AwaitPlace || len(opts.Join) > 0 || len(opts.Peers) < 2 || !empty() {
		return ctx, stop
	}
	scout, err := join.NewScout(opts)
	switch {
	case err != nil: // server.Open reports it
	case scout.Late(ctx):
		cancel(errLatecomer)
	default:
		asking.Go(func() {
			for pause(ctx) && empty() {
				if scout.Late(ctx) {
					cancel(errLatecomer)
				}
			}
		})
	}
	return ctx, stop
}

// pause waits between two questions. It returns false when ctx ends.
func pause(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(time.Second):
		return true
	}
}

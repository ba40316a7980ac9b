package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"diskv/cmd/internal/cli"
	"diskv/datadir"
	"diskv/paxos"
	"diskv/server"
	"diskv/server/join"
)

// exitRetired is the exit status of a member that was removed or replaced, or may not replace another
// one. A supervisor should not start it again.
const exitRetired = 3

// readPlace completes the member's place in its group. It comes from the flags only for a founder of
// an unchanged group.
func (o *serveOptions) readPlace(out *server.Options, flags *pflag.FlagSet) error {
	out.Join = cli.List(strings.Join(o.join, ","))
	if o.replace != "" {
		id, err := strconv.Atoi(o.replace)
		if err != nil {
			return fmt.Errorf("--replace %q: give the id of the dead member; diskvctl member list shows it", o.replace)
		}
		out.Replace = &id
	}
	if out.AwaitPlace && flags.Changed("index") {
		return errors.New("--index: with --await-place the group chooses the id: give this member's address as --advertise")
	}
	if out.AwaitPlace && len(o.peers)+len(out.Join) == 0 && datadir.Unplaced(nil, out.Dir) {
		return errors.New("--await-place: an empty member needs somebody to ask: give --peers or --join")
	}
	switch {
	case out.AwaitPlace:
		o.chooseEntrance(out)
	case len(out.Join) > 0 && !join.Needed(out) && (len(o.peers) > 0 || flags.Changed("index")):
		o.warnings.add("after the loss of its disk this member would not start, because --join excludes --peers and --index: remove those two")
	}
	if !join.Needed(out) && datadir.ReadPlace(nil, out.Dir) == nil {
		return o.readMembers(out, flags.Changed("index"))
	}
	var err error
	out.Shardmasters, err = joinLists("--shardmasters", o.shardmasters, true)
	if err != nil {
		return err
	}
	if !flags.Changed("group") {
		out.Group = 0
	}
	if out.AwaitPlace && join.Needed(out) {
		return nil
	}
	out.Peers, _ = joinLists("--peers", o.peers, true)
	given := *out
	switch p := join.Resume(out); {
	case p == nil && flags.Changed("index"):
		return errors.New("--index: with --join the group chooses the id; --replace takes that of a dead member")
	case p == nil:
	case p.Number == 0 && len(p.Founders) > 0:
		return o.checkRestored(&given, out, p, flags.Changed("index"))
	case flags.Changed("index") && given.Index != p.Index:
		return fmt.Errorf("--index %d: data directory %s belongs to member %d: give the right --dir, or omit --index", given.Index, out.Dir, p.Index)
	case p.Number > 0 && p.Retired == "":
		own := cmp.Or(given.Advertise, given.Listen)
		if other := slices.Index(p.Addresses, own); other >= 0 && other != p.Index && !flags.Changed("index") {
			return fmt.Errorf("data directory %s belongs to member %d, but %s is the address of member %d: give the right --dir,"+
				" or confirm a move with --index %d", out.Dir, p.Index, own, other, p.Index)
		}
		o.warnOfAddresses(&given, out)
	}
	return nil
}

// checkRestored compares the flags with the place that a restore has given to the member of a changed group.
// Its usual command line may have the id and the --peers of the old group.
func (o *serveOptions) checkRestored(given, resumed *server.Options, p *datadir.Place, hasIndex bool) error {
	own, known := cmp.Or(given.Advertise, given.Listen), resumed.Peers[p.Index]
	other := slices.Index(resumed.Peers, own)
	if other < 0 && hasIndex && given.Index != p.Index && (given.Index < 0 || given.Index >= len(p.Founders) || p.Founders[given.Index] != known) {
		other = given.Index
	}
	switch {
	case other >= 0 && other != p.Index:
		return fmt.Errorf("data directory %s was restored as member %d, at %s, but the flags describe member %d: give the right --dir,"+
			" or restore into an empty one with --index %d", resumed.Dir, p.Index, known, other, other)
	case own != known && (given.Advertise != "" || !reaches(known, own)):
		return fmt.Errorf("the restored group expects member %d at %s, not at %s: give all %d new addresses as --peers, or add --advertise %s",
			p.Index, known, own, p.Size, known)
	case !slices.Equal(resumed.Peers, p.Addresses) && slices.Contains(p.Addresses, own):
		o.warnings.add("--peers replaces the addresses in the backup; if the members have not moved, give --peers " + strings.Join(p.Addresses, ","))
	}
	return nil
}

// warnOfAddresses compares the flags with the addresses that the group has replicated.
func (o *serveOptions) warnOfAddresses(given, resumed *server.Options) {
	members := slices.DeleteFunc(slices.Clone(resumed.Peers), func(a string) bool { return a == "" })
	known, own := resumed.Peers[resumed.Index], cmp.Or(given.Advertise, given.Listen)
	byJoin := "replace --peers and --index by --join " + strings.Join(members, ",")
	switch {
	case resumed.Detour(known) != "":
		o.warnings.add("this member also tries the addresses of --peers, which the group does not know: " +
			"run diskvctl member move at the leader for each member that has moved; then " + byJoin)
		return
	case len(given.Peers) > 0 && !slices.Equal(slices.Sorted(slices.Values(given.Peers)), slices.Sorted(slices.Values(members))):
		o.warnings.add("the members have changed, so --peers is out of date: " + byJoin)
	}
	if known != "" && known != own && (given.Advertise != "" || !reaches(known, own)) {
		o.warnings.add(fmt.Sprintf("the group knows member %d at %s, not at %s: correct --dir, --listen or --advertise; "+
			"if the member has moved, run diskvctl member move %d %s", resumed.Index, known, own, resumed.Index, own))
	}
}

// followService sets the defaults that depend on the service, which may come from the group.
func followService(out *server.Options, flags *pflag.FlagSet) {
	if len(out.Shardmasters) > 0 {
		out.Service = paxos.ServiceSharded
		out.ForwardIfConverted = !flags.Changed("forward")
		out.Forward = out.Forward && flags.Changed("forward") // clients of a cluster learn from MOVED
	}
}

// takePlace carries out --join. It returns false after an error, or when ctx ends.
func takePlace(ctx context.Context, opts *server.Options, flags *pflag.FlagSet) (bool, error) {
	if err := join.Run(ctx, *opts); ctx.Err() != nil {
		return false, nil // a signal is a clean stop
	} else if err != nil {
		return false, err
	}
	join.Resume(opts)
	followService(opts, flags)
	return true, nil
}

// withExitStatus gives exitRetired to the errors that a restart must not repeat.
func withExitStatus(err error) error {
	if errors.As(err, new(*datadir.RetiredError)) || errors.As(err, new(*datadir.ForkedError)) || errors.As(err, new(*join.ReplaceError)) {
		return cli.ExitError{Status: exitRetired, Err: err}
	}
	return err
}

package route

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/paxos"
	"diskv/shard"
)

// identity is the account that a server gives of itself.
type identity struct {
	service     string
	group       shard.GroupID   // 0: the shardmasters
	incarnation paxos.ClusterID // the cluster id of its group; 0: the group has not formed
	masters     paxos.ClusterID // of its shardmasters; 0: unknown
}

func (id identity) sharded() bool     { return id.service == paxos.ServiceSharded.String() }
func (id identity) shardmaster() bool { return id.service == paxos.ServiceShardmaster.String() }

func (id identity) String() string {
	switch {
	case id.shardmaster():
		return fmt.Sprintf("a shardmaster with cluster id %v", id.incarnation)
	case id.sharded():
		return fmt.Sprintf("a member of a group %d with cluster id %v", id.group, id.incarnation)
	}
	return fmt.Sprintf("a member of a plain group with cluster id %v", id.incarnation)
}

var (
	askIdentity = [][]byte{[]byte("DISKV.ROUTES"), []byte("IDENTITY")}
	askRoutes   = askIdentity[:1]
)

// query sends one command. An error reply is no error.
func (l *link) query(ctx context.Context, args [][]byte) (resp.Value, error) {
	replies, err := l.roundTrip(ctx, [][]byte{resp.AppendCommand(nil, args...)})
	if err != nil {
		return resp.Value{}, fmt.Errorf("%s: %w", l.addr, err)
	}
	return replies[0], nil
}

// identify asks the other end for its identity.
func (l *link) identify(ctx context.Context) (identity, error) {
	v, err := l.query(ctx, askIdentity)
	if err != nil {
		return identity{}, err
	}
	id, err := readIdentity(v)
	if err != nil {
		return identity{}, fmt.Errorf("%s: %w", l.addr, err)
	}
	return id, nil
}

// errOldRelease marks a server whose release is older than the one before this one.
var errOldRelease = fmt.Errorf("it runs a release before %v: stop all members of its group and start them with diskv %s, or upgrade them to %[1]v first",
	release.Floor, release.Version)

// readIdentity reads a reply to DISKV.ROUTES IDENTITY.
func readIdentity(v resp.Value) (identity, error) {
	if strings.HasPrefix(string(v.Str), "ERR wrong number") { // release 0.1
		return identity{}, errOldRelease
	}
	if err := v.Err(); err != nil {
		return identity{}, fmt.Errorf("it does not name its group: %w", err)
	}
	field := func(name string) string {
		for i := 0; i+1 < len(v.Elems); i += 2 {
			if string(v.Elems[i].Str) == name {
				return string(v.Elems[i+1].Str)
			}
		}
		return ""
	}
	group, err1 := strconv.ParseUint(field("group"), 10, 64)
	incarnation, err2 := strconv.ParseUint(field("cluster_id"), 16, 64)
	if err1 != nil || err2 != nil {
		return identity{}, errors.New("it is no diskv")
	}
	if supported := field("supported_level"); supported == "" || release.Lacks(supported, release.Floor) {
		return identity{}, errOldRelease
	}
	masters, _ := strconv.ParseUint(field("shardmasters_id"), 16, 64)
	return identity{field("service"), shard.GroupID(group), paxos.ClusterID(incarnation), paxos.ClusterID(masters)}, nil
}

// names reports whether the other end has one of these addresses among its shardmasters or in its routes.
func (l *link) names(ctx context.Context, addrs []string) (bool, error) {
	info, err := l.query(ctx, askInfo)
	if err != nil {
		return false, err
	}
	routes, err := l.query(ctx, askRoutes)
	named := strings.Split(infoField(string(info.Str), "shardmasters"), ",")
	for _, r := range routes.Elems {
		for _, member := range r.Elems {
			if e := member.Elems; len(e) >= 2 {
				named = append(named, string(e[0].Str), net.JoinHostPort(string(e[0].Str), strconv.FormatInt(e[1].Int, 10))) // a unix socket has no port
			}
		}
	}
	return slices.ContainsFunc(named, func(addr string) bool { return slices.Contains(addrs, addr) }), err
}

package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
)

// Services of a group.
const (
	servicePlain   = "plain"
	serviceSharded = "sharded"
	serviceMasters = "shardmaster"
)

// place is the position of a member in its cluster. Group 0 is the shardmasters.
type place struct{ group, member uint64 }

// identity is the account that a server gives of itself. Zero values mean unknown.
type identity struct {
	service string
	cluster uint64 // id of its group; a forming group has none
	masters uint64 // cluster id of its shardmasters
	level   string // feature level of its group
	size    uint64 // members of its group
	placed  bool   // place is known
	place

	// old marks a server of release 0.1, which names itself only after a login. All other
	// fields come from [identity.examine].
	old bool
	// examined means that groups is known.
	examined bool
	groups   map[uint64][]string // the addresses of the groups that it knows
}

var (
	askIdentity = resp.AppendCommand(nil, []byte("DISKV.ROUTES"), []byte("IDENTITY"))
	askInfo     = resp.AppendCommand(nil, []byte("INFO"), []byte("diskv"))
)

// identify asks a server for its identity. That needs no login.
func identify(ctx context.Context, c *conn) (*identity, error) {
	v, _, err := c.exchange(ctx, askIdentity, nil)
	if err != nil {
		return nil, err
	}
	id := new(identity)
	text, code := string(v.Str), verdict.CodeOf(v.Err())
	switch {
	case v.Kind == resp.KindArray:
		for i := 0; i+1 < len(v.Elems); i += 2 {
			id.set(string(v.Elems[i].Str), string(v.Elems[i+1].Str))
		}
	case strings.HasPrefix(text, "ERR wrong number of arguments"):
		id.old = true
	case code == codeNoLogin || code == codeNoPermission || code == "LOADING":
		id.old = true // a shardmaster checks the login before the arguments
	case strings.HasPrefix(text, "ERR unknown command"):
		return nil, fmt.Errorf("%w: the server there is not diskv", ErrOtherCluster)
	default:
		return nil, cmp.Or(v.Err(), unexpected("DISKV.ROUTES IDENTITY", v))
	}
	return id, nil
}

// set takes a field of DISKV.ROUTES IDENTITY or of INFO. A malformed number stays unknown.
func (id *identity) set(name, value string) {
	switch name {
	case "service":
		id.service = value
	case "cluster_id":
		id.cluster, _ = strconv.ParseUint(value, 16, 64)
	case "shardmasters_id":
		id.masters, _ = strconv.ParseUint(value, 16, 64)
	case "feature_level":
		id.level = value
	case "group":
		id.group, _ = strconv.ParseUint(value, 10, 64)
	case "member":
		id.member, _ = strconv.ParseUint(value, 10, 64)
		id.placed = true
	case "members":
		id.size, _ = strconv.ParseUint(value, 10, 64)
	case "shardmasters":
		id.groups[0] = strings.Split(value, ",")
	}
}

// examine completes the identity from DISKV.ROUTES and INFO, which every release has. A user
// may lack the permission for INFO. The routes of a plain group still show its cluster id.
func (id *identity) examine(ctx context.Context, c *conn, addr string, wantInfo bool) error {
	v, _, err := c.exchange(ctx, askRoutes, nil)
	if err != nil {
		return err
	}
	ranges, err := parseSlots(v, addr)
	if err != nil {
		return err
	}
	id.groups, id.examined = make(map[uint64][]string), true
	for _, r := range ranges {
		for _, n := range r.named {
			if len(id.groups[n.group]) < len(r.members) {
				id.groups[n.group] = append(id.groups[n.group], n.address)
			}
			id.deduce(n, len(r.members))
		}
	}
	if id.service == servicePlain && !wantInfo {
		return nil
	}
	v, _, err = c.exchange(ctx, askInfo, nil)
	if err != nil {
		return err
	}
	if _, refused := errors.AsType[ErrorReply](v.Err()); refused {
		return nil
	}
	for line := range strings.SplitSeq(string(v.Str), "\r\n") {
		name, value, _ := strings.Cut(line, ":")
		id.set(name, value)
	}
	if id.service == serviceMasters {
		id.masters = id.cluster
	}
	return nil
}

// deduce fills an empty identity from a member in the routes of its server.
func (id *identity) deduce(n namedMember, size int) {
	switch {
	case id.service != "":
	case n.cluster == 0:
		id.service = serviceSharded // or a shardmaster
	default:
		id.service = servicePlain
		id.cluster = n.cluster
		id.size = uint64(size)
		id.place, id.placed = n.place, size == 1
	}
}

// forming reports whether the server has no group yet, and so no data.
func (id *identity) forming() bool {
	return id.cluster == 0 && (id.placed || id.service == "")
}

// nameless reports whether the server has no id that another one could share.
func (id *identity) nameless() bool { return id.forming() && id.masters == 0 }

// upgraded reports whether release 0.1 can no longer be part of the server's cluster.
func (id *identity) upgraded() bool {
	return !id.old && !id.forming() && !slices.Contains([]string{"", "0.0", "0.1"}, id.level)
}

func (id *identity) String() string {
	what := "a sharded cluster"
	switch {
	case id.service == servicePlain && id.size == 1:
		what = "a single node"
	case id.service == servicePlain:
		what = "a plain group"
	case id.masters != 0:
		return fmt.Sprintf("%s (shardmasters' cluster id %016x)", what, id.masters)
	}
	if id.cluster == 0 {
		return what
	}
	return fmt.Sprintf("%s (cluster id %016x)", what, id.cluster)
}

package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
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
	size    uint64 // members of its group
	place

	groups map[uint64][]string // the addresses of the groups that it knows, from [identity.examine]
}

var (
	askIdentity = resp.AppendCommand(nil, []byte("DISKV.ROUTES"), []byte("IDENTITY"))
	askInfo     = resp.AppendCommand(nil, []byte("INFO"), []byte("diskv"))
)

// errUnnamed hides the reply of the server, which could end a call with [ErrLogin].
var errUnnamed = errors.New("the server is not diskv, or runs release 0.1: use the programs of that release, or stop all members and start them with this one")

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
	case strings.HasPrefix(text, "ERR wrong number of arguments") || code == codeNoLogin || code == codeNoPermission:
		return nil, errUnnamed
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
	case "group":
		id.group, _ = strconv.ParseUint(value, 10, 64)
	case "member":
		id.member, _ = strconv.ParseUint(value, 10, 64)
	case "members":
		id.size, _ = strconv.ParseUint(value, 10, 64)
	case "shardmasters":
		id.groups[0] = strings.Split(value, ",")
	}
}

// examine completes the identity from DISKV.ROUTES and INFO. A user may lack the permission for INFO.
func (id *identity) examine(ctx context.Context, c *conn) error {
	v, _, err := c.exchange(ctx, askRoutes, nil)
	if err != nil {
		return err
	}
	ranges, err := parseSlots(v, c.addr)
	if err != nil {
		return err
	}
	id.groups = make(map[uint64][]string)
	for _, r := range ranges {
		for _, n := range r.named {
			if len(id.groups[n.group]) < len(r.members) {
				id.groups[n.group] = append(id.groups[n.group], n.address)
			}
		}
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

// forming reports whether the server has no group yet, and so no data.
func (id *identity) forming() bool { return id.cluster == 0 }

// nameless reports whether the server has no id that another one could share.
func (id *identity) nameless() bool { return id.forming() && id.masters == 0 }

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

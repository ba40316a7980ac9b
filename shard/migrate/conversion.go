package migrate

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/shard"
	"diskv/shard/master"
)

// Conversion makes a plain group the only group of config 1 at the shardmasters. The group then
// takes that config with the command of AppendConvert, which cannot be undone and so comes last.
//
//	for c.First() == nil {
//		err := c.Answered(ask(c.Question())) // after an error, a new Conversion may begin again
//	}
type Conversion struct {
	Group       shard.Group
	Incarnation uint64

	stage conversionStage
	first *shard.Config
}

type conversionStage int

const (
	readNewest conversionStage = iota
	joinFirst
	readOwnStanding
	readFirst
)

// ErrTaken means that the shardmasters belong to a cluster that this group cannot begin.
var ErrTaken = errors.New("start new shardmasters with empty directories")

// First returns config 1 once the group may take it, and otherwise nil.
func (c *Conversion) First() *shard.Config { return c.first }

// Joins reports whether the next question changes the shardmasters.
func (c *Conversion) Joins() bool { return c.stage == joinFirst }

// Question returns the next command for the shardmasters.
func (c *Conversion) Question() [][]byte {
	switch c.stage {
	case joinFirst:
		args := [][]byte{word("DISKV.SHARDS"), word("JOIN"), number(c.Group.ID)}
		for _, address := range c.Group.Servers {
			args = append(args, word(address))
		}
		return append(args, word("IF"), number(0))
	case readOwnStanding:
		return AskStanding(c.Group.ID, c.Incarnation)
	case readFirst:
		return [][]byte{word("DISKV.SHARDS"), word("QUERY"), number(1)}
	default:
		return [][]byte{word("DISKV.SHARDS"), word("QUERY")}
	}
}

// Answered takes the reply to the last question. An error wraps [ErrTaken], or is that of the reply.
func (c *Conversion) Answered(v resp.Value) error {
	if c.stage == joinFirst && (v.Err() == nil || verdict.CodeOf(v.Err()) == master.CodeConfigChanged) {
		c.stage = readNewest
		return nil
	}
	if err := v.Err(); err != nil {
		return err
	}
	if c.stage == readOwnStanding {
		c.stage = readFirst
		return c.checkStanding(v)
	}
	config, err := shard.DecodeConfig(v.Str)
	switch {
	case err != nil:
		return err
	case c.stage == readFirst:
		c.first = config
	case config.Num == 0:
		c.stage = joinFirst
	default:
		c.stage = readOwnStanding
		return c.checkEntry(config)
	}
	return nil
}

// checkEntry accepts a config from an interrupted attempt of this group. Members may have changed since.
func (c *Conversion) checkEntry(newest *shard.Config) error {
	g, ok := newest.Group(c.Group.ID)
	switch {
	case !ok:
		return fmt.Errorf("the shardmasters have other groups already (%s), and a group with keys can only be the first: %w", newest.Summary(), ErrTaken)
	case !slices.ContainsFunc(g.Servers, func(address string) bool { return slices.Contains(c.Group.Servers, address) }):
		return fmt.Errorf("the shardmasters have another group %d, at %s: %w", g.ID, strings.Join(g.Servers, ","), ErrTaken)
	}
	return nil
}

// checkStanding accepts a first group that has never reported to the shardmasters. Nobody has
// pulled its shards then, and they still keep config 1.
func (c *Conversion) checkStanding(v resp.Value) error {
	if st, ok := readStanding(v); !ok || st.state != standingMember || st.joined != 1 || st.incarnation != noIncarnation {
		return fmt.Errorf("group %d has been part of the shardmasters' cluster before: %w", c.Group.ID, ErrTaken)
	}
	return nil
}

// AskStanding returns the question whether the shardmasters know an incarnation of a group.
func AskStanding(id shard.GroupID, incarnation uint64) [][]byte {
	return [][]byte{word("DISKV.SHARDS"), word("STANDING"), number(id), number(incarnation)}
}

// Knows reports whether the reply to [AskStanding] confirms the incarnation.
func Knows(v resp.Value) bool {
	st, ok := readStanding(v)
	return ok && st.incarnation == thisIncarnation
}

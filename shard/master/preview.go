package master

import (
	"bytes"
	"errors"

	"diskv/internal/redis/resp"
	"diskv/shard"
)

// Preview returns the config that a change would create from c, for tools that
// show the moves. args are the whole command, from DISKV.SHARDS on. A change
// without an effect returns c. The error has the text of the refusal. Preview
// disregards groups that have left and still hold shards, because a config does
// not contain them.
func Preview(c *shard.Config, args [][]byte) (*shard.Config, error) {
	p, refusal := Prepare(args)
	if refusal != nil {
		return nil, refused(refusal)
	}
	if !p.Write || p.Internal {
		return nil, errors.New("not a change of the config")
	}
	m := &Machine{first: c.Num, kept: [][]byte{c.Append(nil)}, newest: c}
	for _, g := range c.Groups {
		m.groups = append(m.groups, group{id: g.ID, servers: g.Servers, joined: c.Num, settled: c.Num})
	}
	if err := m.fault(); err != nil {
		return nil, err
	}
	reply := m.Apply(nil, p.Encoded)
	if reply[0] == byte(resp.KindError) {
		return nil, refused(reply)
	}
	return m.newest, nil
}

// refused converts an error reply to an error.
func refused(reply []byte) error { return resp.ErrorReply(bytes.TrimSpace(reply[1:])) }

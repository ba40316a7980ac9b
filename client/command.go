package client

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/shard"
)

// Value is a reply. [Client.Do] returns error replies as errors.
type Value = resp.Value

// Command is a command with its routing: the position of its key, and whether
// it writes.
type Command struct {
	// Args are the command's name and its arguments. The client does not use
	// them after the call.
	Args [][]byte
	// Key is the index in Args of the key that selects the group. In a sharded
	// cluster all other keys must be in the same shard. Zero means no key: any
	// group answers, and the command must be a read.
	Key int
	// Write marks a command that changes data. A session makes it execute
	// exactly once. Without Write, the client may execute the command again
	// after a lost reply.
	Write bool
	// DB is the number of the database. A sharded cluster has only 0.
	DB int
}

// Query returns a read whose first argument is its key, such as GET key.
func Query(words ...string) Command { return command(false, words) }

// Update returns a write whose first argument is its key, such as INCRBY key 5.
func Update(words ...string) Command { return command(true, words) }

func command(write bool, words []string) Command {
	c := Command{Write: write, Args: make([][]byte, len(words)), Key: min(1, max(len(words)-1, 0))}
	for i, w := range words {
		c.Args[i] = []byte(w)
	}
	return c
}

func (c *Command) key() []byte {
	if c.Key == 0 {
		return nil
	}
	return c.Args[c.Key]
}

// encode returns the command in its database, behind the words of a wrapper.
func (c *Command) encode(wrapper ...[]byte) []byte {
	if c.DB != 0 {
		wrapper = append([][]byte{[]byte("DISKV.DB"), strconv.AppendInt(nil, int64(c.DB), 10)}, wrapper...)
	}
	const framing = 16 // of most arguments
	size := framing
	for _, words := range [][][]byte{wrapper, c.Args} {
		for _, word := range words {
			size += framing + len(word)
		}
	}
	encoded := resp.AppendArray(make([]byte, 0, size), len(wrapper)+len(c.Args))
	for _, words := range [][][]byte{wrapper, c.Args} {
		for _, word := range words {
			encoded = resp.AppendBulk(encoded, word)
		}
	}
	return encoded
}

// writes lists the commands that change data, so that check can reject them as
// reads.
var writes = map[string]bool{
	"APPEND": true, "COPY": true, "DECR": true, "DECRBY": true, "DEL": true, "EXPIRE": true, "EXPIREAT": true,
	"FLUSHALL": true, "FLUSHDB": true, "GETDEL": true, "GETEX": true, "GETSET": true, "INCR": true, "INCRBY": true,
	"INCRBYFLOAT": true, "MSET": true, "MSETNX": true, "PERSIST": true, "PEXPIRE": true, "PEXPIREAT": true,
	"PSETEX": true, "RENAME": true, "RENAMENX": true, "SET": true, "SETEX": true, "SETNX": true, "SETRANGE": true,
	"UNLINK": true, "DELIFEQ": true, "MSETEX": true, "EVAL": true, "EVALSHA": true, "FCALL": true,
	"DISKV.EXEC": true, "DISKV.ONCE": true, "DISKV.SETTINGS": true, "PUBLISH": true, "SPUBLISH": true,
	"DISKV.DB": true, "DISKV.EVICT": true, "DISKV.FEED": true, "DISKV.MESSAGES": true, "DISKV.ACL": true, "MOVE": true, "SWAPDB": true,
	"XACK": true, "XADD": true, "XAUTOCLAIM": true, "XCLAIM": true, "XDEL": true, "XGROUP": true, "XREADGROUP": true,
	"XSETID": true, "XTRIM": true, "XACKDEL": true, "XDELEX": true, "XNACK": true, "XCFGSET": true, "XIDMPRECORD": true,
	"DELEX": true, "INCREX": true, "DISKV.FOLLOW": true, "DISKV.SOURCELOGIN": true, "DISKV.SWITCHOVER": true,
	"BITFIELD": true, "BITOP": true, "SETBIT": true,
	"PFADD": true, "PFDEBUG": true, "PFMERGE": true, "RESTORE": true, "RESTORE-ASKING": true,
	"HDEL": true, "HINCRBY": true, "HINCRBYFLOAT": true, "HMSET": true, "HSET": true, "HSETNX": true,
	"HEXPIRE": true, "HEXPIREAT": true, "HPEXPIRE": true, "HPEXPIREAT": true, "HPERSIST": true,
	"HGETDEL": true, "HGETEX": true, "HSETEX": true,
	"BLMOVE": true, "BLMPOP": true, "BLPOP": true, "BRPOP": true, "BRPOPLPUSH": true, "LINSERT": true, "LMOVE": true,
	"LMPOP": true, "LPOP": true, "LPUSH": true, "LPUSHX": true, "LREM": true, "LSET": true, "LTRIM": true, "RPOP": true,
	"RPOPLPUSH": true, "RPUSH": true, "RPUSHX": true, "LMOVEM": true, "BLMOVEM": true,
	"BZMOVE": true, "ZMOVE": true, "ZMOVEMEMBER": true,
	"BZMPOP": true, "BZPOPMAX": true, "BZPOPMIN": true, "ZADD": true, "ZDIFFSTORE": true, "ZINCRBY": true,
	"ZINTERSTORE": true, "ZMPOP": true, "ZPOPMAX": true, "ZPOPMIN": true, "ZRANGESTORE": true, "ZREM": true,
	"ZREMRANGEBYLEX": true, "ZREMRANGEBYRANK": true, "ZREMRANGEBYSCORE": true, "ZUNIONSTORE": true,
	"GEOADD": true, "GEORADIUS": true, "GEORADIUSBYMEMBER": true, "GEOSEARCHSTORE": true, "SORT": true,
	"SADD": true, "SDIFFSTORE": true, "SINTERSTORE": true, "SMOVE": true, "SPOP": true, "SREM": true, "SUNIONSTORE": true,
	"JSON.ARRAPPEND": true, "JSON.ARRINSERT": true, "JSON.ARRPOP": true, "JSON.ARRTRIM": true, "JSON.CLEAR": true, "JSON.DEL": true,
	"JSON.FORGET": true, "JSON.MERGE": true, "JSON.MSET": true, "JSON.NUMINCRBY": true, "JSON.NUMMULTBY": true, "JSON.NUMPOWBY": true,
	"JSON.SET": true, "JSON.STRAPPEND": true, "JSON.TOGGLE": true,
	"BF.ADD": true, "BF.INSERT": true, "BF.LOADCHUNK": true, "BF.MADD": true, "BF.RESERVE": true,
	"FT.ALIASADD": true, "FT.ALIASDEL": true, "FT.ALIASUPDATE": true, "FT.ALTER": true, "FT.CREATE": true, "FT.DEL": true, "FT.DROP": true,
	"FT.DROPINDEX": true, "FT._ALIASADDIFNX": true, "FT._ALIASDELIFX": true, "FT._ALTERIFNX": true, "FT._CREATEIFNX": true,
	"FT._DROPIFX": true, "FT._DROPINDEXIFX": true,
	"DISKV.MERGE": true, "DISKV.REVOKE": true,
}

func (c *Command) check() error {
	if len(c.Args) == 0 || len(c.Args[0]) == 0 {
		return errors.New("empty command")
	}
	name := strings.ToUpper(string(c.Args[0]))
	switch {
	case name == "SELECT":
		return errors.New("SELECT would change a shared connection: set Command.DB")
	case c.Key < 0 || c.Key >= len(c.Args):
		return fmt.Errorf("%s: Key is %d, but the last argument is %d", name, c.Key, len(c.Args)-1)
	case c.Write && c.Key == 0:
		return fmt.Errorf("%s: a write without a key cannot be executed exactly once: set Command.Key", name)
	case c.Write && strings.HasPrefix(name, "DISKV.") && name != "DISKV.MERGE":
		return fmt.Errorf("%s cannot be sent as a write: the client manages sessions itself", name)
	case !c.Write && writes[name]:
		return fmt.Errorf("%s is a write, which must not be sent as a read: it might be executed twice", name)
	}
	return nil
}

// Do executes a command and returns its reply. It returns an error reply as an
// error of type [ErrorReply]. Writes execute exactly once; the package comment
// explains their errors. In a sharded cluster all keys must be in one shard.
func (c *Client) Do(ctx context.Context, cmd Command) (Value, error) {
	if err := cmd.check(); err != nil {
		return Value{}, err
	}
	return c.execute(ctx, cmd)
}

// execute is Do for a checked command.
func (c *Client) execute(ctx context.Context, cmd Command) (Value, error) {
	if cmd.Write {
		return c.write(ctx, cmd)
	}
	id := c.anyShard()
	if cmd.Key > 0 {
		id = shard.Of(cmd.key())
	}
	call := c.call(describe(cmd.Args[0], cmd.key()), laneRead, cmd.encode(), id)
	return c.net.perform(ctx, call)
}

// Get returns the value of a key, and whether the key exists.
func (c *Client) Get(ctx context.Context, key string) (value []byte, ok bool, err error) {
	v, err := c.Do(ctx, Query("GET", key))
	switch {
	case err != nil:
		return nil, false, err
	case v.IsNull():
		return nil, false, nil
	case v.Kind != resp.KindBulk:
		return nil, false, unexpected("GET", v)
	}
	return v.Str, true, nil
}

// Put sets the value of a key.
func (c *Client) Put(ctx context.Context, key string, value []byte) error {
	_, err := c.update(ctx, resp.KindSimple, "SET", key, value)
	if errors.Is(err, ErrReplyNotKept) {
		return nil // the lost reply was OK
	}
	return err
}

// Append appends to the value of a key and returns its new length.
func (c *Client) Append(ctx context.Context, key string, value []byte) (length int64, err error) {
	v, err := c.update(ctx, resp.KindInt, "APPEND", key, value)
	return v.Int, err
}

// Delete removes a key and reports whether it existed.
func (c *Client) Delete(ctx context.Context, key string) (existed bool, err error) {
	v, err := c.update(ctx, resp.KindInt, "DEL", key)
	return v.Int > 0, err
}

// update executes a write and checks the kind of its reply.
func (c *Client) update(ctx context.Context, kind resp.Kind, name, key string, args ...[]byte) (Value, error) {
	v, err := c.Do(ctx, Command{Args: append([][]byte{[]byte(name), []byte(key)}, args...), Key: 1, Write: true})
	if err == nil && v.Kind != kind {
		err = unexpected(name, v)
	}
	return v, err
}

package redis

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"diskv/internal/resp"
	"diskv/kv"
	"diskv/shard"
)

// migrateHandlers move keys to any server with RESTORE. Shard migration does not use them.
var migrateHandlers = []handler{{migrateSpec, migrateKeys}}

var migrateSpec = &kv.Spec{Name: "migrate", Arity: -6, Flags: kv.Migrates | kv.NoScript | kv.NoMulti, FirstKey: 3, LastKey: 3, Step: 1, KeyUse: "RW access delete",
	Group: "generic", Since: "2.6.0", Complexity: "That of DUMP, RESTORE and DEL for each key.", Summary: "Moves or copies keys to another server."}

// keyTransfer is one execution of MIGRATE. Other clients go on meanwhile. So it removes a key
// only if the target has accepted the value, and the key has not changed since before its DUMP.
type keyTransfer struct {
	kv.MigrateOptions
	client   *client
	target   migrateTarget
	database []byte // at the target
	sent     bool   // the target may have changed
}

// migrateKeys implements MIGRATE host port key db timeout [COPY] [REPLACE] [AUTH password]
// [AUTH2 user password] [KEYS key ...].
func migrateKeys(c *client, args [][]byte) {
	options, refusal := kv.ParseMigrate(args)
	_, validDatabase := resp.ParseInt(args[4])
	millis, validTimeout := resp.ParseInt(args[5])
	if refusal != "" || !validDatabase || !validTimeout {
		c.fail(cmp.Or(refusal, "ERR value is not an integer or out of range"))
		return
	}
	keys := migrateSpec.Keys(args)
	for i := 1; i < len(keys) && c.server.sharded(); i++ {
		if shard.Of(keys[i]) != shard.Of(keys[i-1]) {
			c.fail(errCrossSlot)
			return
		}
	}
	if millis <= 0 {
		millis = 1000
	}
	t := keyTransfer{MigrateOptions: options, client: c, database: args[4], target: migrateTarget{
		addr:         net.JoinHostPort(string(args[1]), string(args[2])),
		timeout:      time.Duration(min(millis, time.Hour.Milliseconds())) * time.Millisecond,
		certificates: c.server.opts.Credentials().Certificates,
	}}
	defer t.target.close()
	c.migrating = true
	defer func() { c.migrating = false }()
	for _, key := range keys {
		failure, fatal := t.move(key)
		if fatal {
			c.fail(failure)
			return
		}
		refusal = cmp.Or(refusal, failure)
	}
	switch {
	case refusal != "":
		c.fail(refusal)
	case t.sent:
		c.ok()
	default:
		c.out = resp.AppendSimple(c.out, "NOKEY")
	}
}

// redactMigrate returns the arguments without credentials.
func redactMigrate(args [][]byte) [][]byte {
	options, _ := kv.ParseMigrate(args)
	args = slices.Clone(args)
	for _, i := range options.Secrets {
		args[i] = []byte("(redacted)")
	}
	return args
}

// move moves one key. A fatal failure also concerns the remaining keys.
func (t *keyTransfer) move(key []byte) (failure string, fatal bool) {
	c := t.client
	of := func(name string) [][]byte { return [][]byte{[]byte(name), key} }
	if refusal := c.pursue(kv.ForMigrate, key); refusal != "" {
		return t.sourceFailure(key, errorValue(refusal)), true
	}
	token := c.ask(of("DISKV.WATCH"))
	if token.Kind != resp.KindBulk {
		return t.sourceFailure(key, token), true
	}
	read := c.ask(kv.TransactionArgs(key, nil, [][][]byte{of("DUMP"), of("PTTL")}))
	if len(read.Elems) != 2 {
		return t.sourceFailure(key, read), true
	}
	payload, ttl := read.Elems[0], read.Elems[1].Int
	if payload.IsNull() {
		return "", false
	}
	if failure = t.connect(); failure != "" {
		return failure, true
	}
	restore := of("RESTORE")
	if c.server.sharded() {
		restore = of("RESTORE-ASKING")
	}
	// PTTL is positive, or -1 without an expiry.
	if restore = append(restore, strconv.AppendInt(nil, max(ttl, 0), 10), payload.Str); t.Replace {
		restore = append(restore, []byte("REPLACE"))
	}
	t.sent = true
	if failure, fatal = t.target.call(restore...); failure != "" || t.Copy {
		return failure, fatal
	}
	removed := c.ask(kv.TransactionArgs(key, []kv.Watched{{Token: token.Str, Key: key}}, [][][]byte{of("DEL")}))
	switch {
	case removed.IsNull():
		return fmt.Sprintf("ERR key %.128q changed during MIGRATE and was not removed; the target has an older value: repeat with REPLACE", key), false
	case removed.Kind != resp.KindArray:
		return t.sourceFailure(key, removed), true
	}
	return "", false
}

// connect opens the connection at the first call, logs in and selects the database.
func (t *keyTransfer) connect() (failure string) {
	if t.target.conn != nil {
		return ""
	}
	if failure = t.target.dial(t.client.server.closed); failure == "" && t.Login != nil {
		failure, _ = t.target.call(slices.Concat([][]byte{[]byte("AUTH")}, t.Login)...)
	}
	if failure == "" {
		failure, _ = t.target.call([]byte("SELECT"), t.database)
	}
	return failure
}

// sourceFailure passes on an error of the key's group. Codes like MOVED and TRYAGAIN promise
// that nothing has happened, so they stay only until the first RESTORE.
func (t *keyTransfer) sourceFailure(key []byte, reply resp.Value) string {
	if text := string(reply.Str); !t.sent || strings.HasPrefix(text, "UNKNOWNRESULT") {
		return text
	}
	return fmt.Sprintf("ERR MIGRATE stopped at key %.128q, which the target may have as well: %s", key, reply.Str)
}

// Package keytransfer implements MIGRATE, which moves keys to any server with RESTORE. Shard migration does not use it.
//
// Redis stops all other clients during MIGRATE. Here they go on, so a key may change after its DUMP, and a plain
// DEL would lose that write. A transfer therefore watches each key, and removes it only if the target has accepted
// the value and the watch still holds. After an error the target may have an older value, which a repetition with
// REPLACE mends. The log cannot wait for another server, so MIGRATE never runs within a transaction or script.
package keytransfer

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/sys/certs"
	"diskv/kv"
)

// Source is the group that has the keys, as the client of MIGRATE sees it.
type Source interface {
	// Permit makes the next commands need the client's permission for MIGRATE, or returns a refusal.
	Permit() (refusal string)
	Execute(args [][]byte) resp.Value
}

// Transfer is one execution of MIGRATE.
type Transfer struct {
	kv.MigrateOptions
	From    Source
	Sharded bool            // the source is part of a cluster
	Stop    <-chan struct{} // interrupts the transfer when it closes

	// The target.
	Address      string
	Database     []byte
	Timeout      time.Duration // without progress
	Certificates *certs.Source // nil without TLS

	target target
	sent   bool // the target may have changed
}

// Run moves keys. It reports whether one of them existed, and returns the error reply of a failure.
func (t *Transfer) Run(keys [][]byte) (found bool, failure string) {
	t.target = target{addr: t.Address, timeout: t.Timeout, certificates: t.Certificates}
	defer t.target.close()
	for _, key := range keys {
		next, fatal := t.move(key)
		if fatal {
			return t.sent, next
		}
		failure = cmp.Or(failure, next)
	}
	return t.sent, failure
}

// move moves one key. A fatal failure also concerns the remaining keys.
func (t *Transfer) move(key []byte) (failure string, fatal bool) {
	of := func(name string) [][]byte { return [][]byte{[]byte(name), key} }
	if refusal := t.From.Permit(); refusal != "" {
		return t.sourceFailure(key, resp.Value{Kind: resp.KindError, Str: []byte(refusal)}), true
	}
	token := t.From.Execute(of("DISKV.WATCH"))
	if token.Kind != resp.KindBulk {
		return t.sourceFailure(key, token), true
	}
	read := t.From.Execute(kv.TransactionArgs(key, nil, [][][]byte{of("DUMP"), of("PTTL")}))
	if len(read.Elems) != 2 {
		return t.sourceFailure(key, read), true
	}
	payload, ttl := read.Elems[0], read.Elems[1].Int
	if payload.IsNull() {
		return "", false
	}
	failure = t.connect()
	if failure != "" {
		return failure, true
	}
	restore := of("RESTORE")
	if t.Sharded {
		restore = of("RESTORE-ASKING")
	}
	// PTTL is positive, or -1 without an expiry.
	restore = append(restore, strconv.AppendInt(nil, max(ttl, 0), 10), payload.Str)
	if t.Replace {
		restore = append(restore, []byte("REPLACE"))
	}
	t.sent = true
	failure, fatal = t.target.call(restore...)
	if failure != "" || t.Copy {
		return failure, fatal
	}
	removed := t.From.Execute(kv.TransactionArgs(key, []kv.Watched{{Token: token.Str, Key: key}}, [][][]byte{of("DEL")}))
	switch {
	case removed.IsNull():
		return fmt.Sprintf("ERR key %.128q changed during MIGRATE and was not removed; the target has an older value: repeat with REPLACE", key), false
	case removed.Kind != resp.KindArray:
		return t.sourceFailure(key, removed), true
	}
	return "", false
}

// connect opens the connection at the first call, logs in and selects the database.
func (t *Transfer) connect() (failure string) {
	if t.target.conn != nil {
		return ""
	}
	failure = t.target.dial(t.Stop)
	if failure == "" && t.Login != nil {
		failure, _ = t.target.call(slices.Concat([][]byte{[]byte("AUTH")}, t.Login)...)
	}
	if failure == "" {
		failure, _ = t.target.call([]byte("SELECT"), t.Database)
	}
	return failure
}

// sourceFailure passes on an error of the key's group. Codes like MOVED and TRYAGAIN promise
// that nothing has happened, so they stay only until the first RESTORE.
func (t *Transfer) sourceFailure(key []byte, reply resp.Value) string {
	if text := string(reply.Str); !t.sent || strings.HasPrefix(text, "UNKNOWNRESULT") {
		return text
	}
	return fmt.Sprintf("ERR MIGRATE stopped at key %.128q, which the target may have as well: %s", key, reply.Str)
}

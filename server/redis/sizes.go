package redis

import (
	"fmt"
	"unsafe"

	"diskv/internal/release"
	"diskv/internal/resp"
	"diskv/kv"
)

// sizes bounds the commands and transactions of clients at one feature level.
type sizes struct {
	value   int // bytes of one argument or stored value
	framing int // bytes that the payload of RESTORE may have beyond that
	args    int // arguments of a command, or of all commands of a transaction
	queued  int // commands of a transaction
	watched int // its keys of WATCH
}

const (
	// commandOverhead is the size that a command may have beside its largest argument.
	commandOverhead = 1 << 20
	// payloadFraming exceeds the bytes that DUMP adds to one string or element.
	payloadFraming = 64 << 10

	// The lists of arguments and queued commands each take up to a share of --max-memory.
	listShare     = 16
	minListMemory = 64 << 20
	// argumentMemory is the memory of an argument beside its bytes, from the socket to the store.
	argumentMemory = 64
	// watchMemory is the same for a watched key.
	watchMemory = 4 * argumentMemory
)

// sizesAt returns the bounds at a feature level. Pollers call it, so it must not block.
func (srv *Server) sizesAt(level release.Level) sizes {
	if level < release.Second || srv.opts.Shardmaster() {
		return sizes{value: srv.opts.ValueLimit(release.First), args: resp.DefaultMaxArgs, queued: kv.MaxTransaction, watched: kv.MaxWatched}
	}
	lists := int(max(srv.opts.MaxMemoryBytes/listShare, minListMemory))
	return sizes{
		value:   srv.opts.ValueLimit(level),
		framing: payloadFraming,
		args:    min(lists/argumentMemory, resp.MostArgs),
		queued:  lists / int(unsafe.Sizeof(command{})),
		watched: lists / watchMemory,
	}
}

// sizes returns the bounds at the present feature level.
func (srv *Server) sizes() sizes { return srv.sizesAt(srv.router.View().Level) }

// limits returns the bounds for the reader of a connection.
func (s sizes) limits() resp.Limits {
	return resp.Limits{Bulk: int64(s.value), Command: int64(s.value) + commandOverhead, Args: s.args, Framing: int64(s.framing)}
}

// room returns the size limit of a transaction. Any member must accept its DISKV.EXEC
// as one command.
func (s sizes) room() int { return s.value + commandOverhead/2 }

// upgradeHint belongs to a refusal that the next feature level would avoid.
const upgradeHint = "; feature level 0.2 allows more after diskvctl upgrade finish"

// hint returns upgradeHint if a bound of the next feature level is higher.
func (srv *Server) hint(bound func(sizes) int) string {
	if bound(srv.sizes()) < bound(srv.sizesAt(release.Second)) {
		return upgradeHint
	}
	return ""
}

// errTooLarge returns the refusal of a command that the reader has skipped. Members recognize
// it by the flag at its end.
func (srv *Server) errTooLarge(limit *resp.LimitError) string {
	if limit.What == resp.TooManyArgs {
		return fmt.Sprintf("ERR %v%s (--max-memory)", limit, srv.hint(func(s sizes) int { return s.args }))
	}
	return fmt.Sprintf("ERR %v%s (--max-value-bytes)", limit, srv.hint(sizes.room))
}

// errNoRoom returns the refusal of a transaction with too many bytes.
func (srv *Server) errNoRoom() string {
	return fmt.Sprintf("ERR a transaction can have %d bytes at most: send fewer or smaller commands, or raise --max-value-bytes%s",
		srv.sizes().room(), srv.hint(sizes.room))
}

// errQueueFull returns the refusal of a transaction with too many commands.
func (srv *Server) errQueueFull() string {
	remedy := srv.hint(func(s sizes) int { return s.queued })
	if remedy == "" {
		remedy = ": split it up, or raise --max-memory"
	}
	return fmt.Sprintf("ERR a transaction can have %d commands at most%s", srv.sizes().queued, remedy)
}

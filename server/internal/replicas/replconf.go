package replicas

import (
	"cmp"
	"fmt"
	"net"
	"strconv"
	"strings"

	"diskv/internal/redis/rdb"
	"diskv/internal/redis/resp"
	"diskv/kv"
)

// Replconf has the options that a connection has sent with REPLCONF. The zero value has none.
type Replconf struct {
	port     int
	address  string
	knowsIDs bool          // it expects an id after +CONTINUE
	copyOnly bool          // it wants no feed
	copy     kv.RDBOptions // the dialect is set if the replica has revealed it
	// triesBoth means that it gets the long form of a disputed size after it has refused the short one; see [guesses].
	triesBoth bool
}

const (
	errNotInteger = "ERR value is not an integer or out of range"
	maxAddress    = 255 // bytes
	shownOption   = 128 // bytes of an argument in an error
)

// Set takes one option of REPLCONF. The refusal is empty after success.
func (r *Replconf) Set(option string, value []byte) (refusal string) {
	n, isNumber := resp.ParseInt(value)
	switch strings.ToLower(option) {
	case "listening-port":
		if !isNumber || n < 0 || n > 1<<16-1 {
			return errNotInteger
		}
		r.port = int(n)
	case "ip-address":
		if len(value) > maxAddress || strings.ContainsFunc(string(value), func(r rune) bool { return r <= ' ' || r > '~' || r == ',' || r == '=' }) {
			return "ERR REPLCONF ip-address needs an address or a host name of at most 255 bytes"
		}
		r.address = string(value)
	case "capa":
		r.setCapability(strings.ToLower(string(value)))
	case "version":
		return r.setVersion(string(value))
	case "rdb-only":
		if !isNumber || n < 0 || n > 1 {
			return errNotInteger
		}
		r.copyOnly = n == 1
	case "rdb-filter-only":
		return r.setFilter(string(value))
	case "rdb-no-compress", "rdb-no-checksum", "set-cluster-node-id": // they permit what a copy need not do
	default:
		return fmt.Sprintf("ERR Unrecognized REPLCONF option: %.*s", shownOption, option)
	}
	return ""
}

// setCapability ignores unknown ones. A copy always begins with its length, and has no channel of its own.
func (r *Replconf) setCapability(name string) {
	switch name {
	case "psync2":
		r.knowsIDs = true
	case "diskv-0.3":
		r.copy.ForDiskv = true
	case "rdb-channel-repl": // only Redis 8 offers it
		r.copy.Dialect = cmp.Or(r.copy.Dialect, rdb.Redis74)
	}
}

// setVersion takes the version of Valkey, which sends it from 8.0 on.
func (r *Replconf) setVersion(version string) (refusal string) {
	first, _, dotted := strings.Cut(version, ".")
	major, err := strconv.ParseUint(first, 10, 8)
	switch {
	case err != nil || !dotted:
		return fmt.Sprintf("ERR Unrecognized version format: %.*s", shownOption, version)
	case major >= 8:
		r.copy.Dialect, _ = rdb.DialectOf("", version) // a malformed one reveals nothing
	default:
		r.copy.Dialect = rdb.Redis72
	}
	return ""
}

// setFilter limits the copy to the named parts. It may have none.
func (r *Replconf) setFilter(parts string) (refusal string) {
	functions := false
	for part := range strings.FieldsSeq(parts) {
		functions = strings.EqualFold(part, "functions")
		if !functions {
			return fmt.Sprintf("ERR Unsupported rdb-filter-only option: %.*s", shownOption, part)
		}
	}
	r.copy.WithoutKeys, r.copy.WithoutLibraries = true, !functions
	return ""
}

// settle completes the options of the copy by the settings rdb-dialect and replica-modules. A server that names no
// dialect gets the features of Redis 7.0, unless the setting says otherwise. Nor does the handshake tell the releases of Redis 8 apart.
func (r *Replconf) settle(setting rdb.Dialect, modules rdb.Features, moving bool) {
	o := &r.copy
	isRedis8, producers := o.Dialect == rdb.Redis74, setting == rdb.Redis86 || setting == rdb.Redis88
	if o.Dialect == rdb.AnyDialect || isRedis8 && producers {
		o.Dialect = setting
	}
	if r.copyOnly {
		return
	}
	o.Oldest = o.Dialect == rdb.AnyDialect
	if o.Oldest {
		o.Dialect = rdb.Redis70
	}
	if !o.ForDiskv {
		o.Absent = o.Dialect.Absent(modules)
	}
	unnamed := isRedis8 && setting != rdb.Redis74 && !producers
	// A move may have begun at level 0.3, where redis-8.6 also stood for 8.8.
	r.triesBoth = r.port != 0 && (o.Oldest || o.Dialect == rdb.Redis86 && moving)
	if o.Dialect.HasShortBackSizes() || unnamed || r.triesBoth {
		o.Absent |= rdb.LongBackSizes
	}
	if producers { // the feed has them, and would stop the link after each copy
		o.Needed = rdb.Producers
	}
}

// lacks returns the features whose commands the replica cannot execute.
func (r *Replconf) lacks() rdb.Features {
	if r.copy.ForDiskv {
		return 0
	}
	return r.copy.Dialect.Lacks() | r.copy.Absent
}

// ip returns the address under which INFO shows the replica.
func (r *Replconf) ip(c Conn) string {
	host, _, _ := net.SplitHostPort(c.Addr())
	return cmp.Or(r.address, host, "?")
}

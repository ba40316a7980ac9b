package replicas

import (
	"cmp"
	"fmt"
	"net"
	"strconv"
	"strings"

	"diskv/internal/rdb"
	"diskv/internal/resp"
	"diskv/kv"
)

// Wishes are the options that a connection has sent with REPLCONF. The zero value has none.
type Wishes struct {
	port     int
	address  string
	knowsIDs bool          // it expects an id after +CONTINUE
	copyOnly bool          // it wants no feed
	copy     kv.RDBOptions // the dialect is set if the replica has revealed it
}

const (
	errNotInteger = "ERR value is not an integer or out of range"
	maxAddress    = 255 // bytes
	shownOption   = 128 // bytes of an argument in an error
)

// Set takes one option of REPLCONF. The refusal is empty after success.
func (w *Wishes) Set(option string, value []byte) (refusal string) {
	n, isNumber := resp.ParseInt(value)
	switch strings.ToLower(option) {
	case "listening-port":
		if !isNumber || n < 0 || n > 1<<16-1 {
			return errNotInteger
		}
		w.port = int(n)
	case "ip-address":
		if len(value) > maxAddress || strings.ContainsFunc(string(value), func(r rune) bool { return r <= ' ' || r > '~' || r == ',' || r == '=' }) {
			return "ERR REPLCONF ip-address needs an address or a host name of at most 255 bytes"
		}
		w.address = string(value)
	case "capa":
		w.setCapability(strings.ToLower(string(value)))
	case "version":
		return w.setVersion(string(value))
	case "rdb-only":
		if !isNumber || n < 0 || n > 1 {
			return errNotInteger
		}
		w.copyOnly = n == 1
	case "rdb-filter-only":
		return w.setFilter(string(value))
	case "rdb-no-compress", "rdb-no-checksum", "set-cluster-node-id": // they permit what a copy need not do
	default:
		return fmt.Sprintf("ERR Unrecognized REPLCONF option: %.*s", shownOption, option)
	}
	return ""
}

// setCapability ignores unknown ones. A copy always begins with its length, and has no channel of its own.
func (w *Wishes) setCapability(name string) {
	switch name {
	case "psync2":
		w.knowsIDs = true
	case "rdb-channel-repl": // only Redis 8 offers it
		w.copy.Dialect = cmp.Or(w.copy.Dialect, rdb.Redis74)
	}
}

// setVersion takes the version of Valkey, which sends it from 8.0 on.
func (w *Wishes) setVersion(version string) (refusal string) {
	first, _, dotted := strings.Cut(version, ".")
	major, err := strconv.ParseUint(first, 10, 8)
	switch {
	case err != nil || !dotted:
		return fmt.Sprintf("ERR Unrecognized version format: %.*s", shownOption, version)
	case major >= 9:
		w.copy.Dialect = rdb.Valkey9
	default:
		w.copy.Dialect = rdb.Redis72
	}
	return ""
}

// setFilter limits the copy to the named parts. It may have none.
func (w *Wishes) setFilter(parts string) (refusal string) {
	functions := false
	for part := range strings.FieldsSeq(parts) {
		if functions = strings.EqualFold(part, "functions"); !functions {
			return fmt.Sprintf("ERR Unsupported rdb-filter-only option: %.*s", shownOption, part)
		}
	}
	w.copy.WithoutKeys, w.copy.WithoutLibraries = true, !functions
	return ""
}

// dialect returns the dialect of the replica. A server that names none may be Redis 7.0, unless the
// setting says otherwise.
func (w *Wishes) dialect(setting rdb.Dialect) rdb.Dialect {
	if w.copyOnly {
		return cmp.Or(w.copy.Dialect, setting)
	}
	return cmp.Or(w.copy.Dialect, setting, rdb.Redis70)
}

// ip returns the address under which INFO shows the replica.
func (w *Wishes) ip(c Conn) string {
	host, _, _ := net.SplitHostPort(c.Addr())
	return cmp.Or(w.address, host, "?")
}

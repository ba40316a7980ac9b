package config

import (
	"io/fs"

	"diskv/internal/sys/conf"
)

// Directive is a line of a config file: a setting as CONFIG SET takes it, or a user.
type Directive = conf.Directive

// Socket is an address at which a member takes clients. An IP address covers only its own family,
// as with bind in Redis. A unix socket beside [Options.Listen] needs no TLS.
type Socket struct {
	Address  string // as [Options.Listen]
	Optional bool   // the machine may lack the address

	// For a unix socket. 0 keeps the default.
	Mode  fs.FileMode
	Group int
}

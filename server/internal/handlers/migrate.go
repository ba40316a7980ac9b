package handlers

import (
	"cmp"
	"net"
	"time"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/server/internal/command"
	"diskv/server/internal/keytransfer"
	"diskv/shard"
)

// migrateHandlers move keys to any server with RESTORE. Shard migration does not use them.
var migrateHandlers = []handler{{command.Migrate, migrateKeys}}

// migrateKeys implements MIGRATE host port key db timeout [COPY] [REPLACE] [AUTH password]
// [AUTH2 user password] [KEYS key ...].
func migrateKeys(c *Client, args [][]byte) {
	options, refusal := kv.ParseMigrate(args)
	_, validDatabase := resp.ParseInt(args[4])
	millis, validTimeout := resp.ParseInt(args[5])
	if refusal != "" || !validDatabase || !validTimeout {
		c.fail(cmp.Or(refusal, "ERR value is not an integer or out of range"))
		return
	}
	keys := command.Migrate.Keys(args)
	for i := 1; i < len(keys) && c.member.Router.View().Sharded(); i++ {
		if shard.Of(keys[i]) != shard.Of(keys[i-1]) {
			c.fail(command.ErrCrossSlot)
			return
		}
	}
	if millis <= 0 {
		millis = 1000
	}
	t := keytransfer.Transfer{
		MigrateOptions: options, From: migrateSource{c}, Sharded: c.member.Router.View().Sharded(), Stop: c.member.Pool.Closed(),
		Address: net.JoinHostPort(string(args[1]), string(args[2])), Database: args[4],
		Timeout:      time.Duration(min(millis, time.Hour.Milliseconds())) * time.Millisecond,
		Certificates: c.member.Options.Credentials().Certificates,
	}
	c.session.Migrating = true
	defer func() { c.session.Migrating = false }()
	switch found, failure := t.Run(keys); {
	case failure != "":
		c.fail(failure)
	case found:
		c.ok()
	default:
		c.status("NOKEY")
	}
}

// migrateSource implements [keytransfer.Source].
type migrateSource struct{ c *Client }

func (s migrateSource) Permit() string { return s.c.session.SetPurpose(kv.ForMigrate) }

func (s migrateSource) Execute(args [][]byte) resp.Value { return s.c.pipeline.Ask(args) }

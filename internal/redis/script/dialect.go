package script

import (
	"diskv/internal/redis/lua"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
)

// Dialect is the interface that scripts see. It belongs to the log format.
type Dialect uint8

// The dialects.
const (
	Redis70 Dialect = iota
	// Valkey91 adds the tables server and os, has other words in errors, and writes a number with
	// the fewest digits.
	Valkey91
)

// words returns the text of the engine's dialect.
func (d Dialect) words(redis, valkey string) string {
	if d == Valkey91 {
		return valkey
	}
	return redis
}

// table returns the name of the table with the interface, for errors.
func (d Dialect) table() string { return d.words("redis", "server") }

// setVersions adds the versions whose interface a dialect has.
func (d Dialect) setVersions(t *lua.Table) {
	if d == Redis70 {
		setVersion(t, "REDIS", 0x070000)
		return
	}
	setVersion(t, "REDIS", release.OldGroupRedis)
	setVersion(t, "VALKEY", 0x090100)
	t.SetString("SERVER_NAME", lua.String("diskv"))
}

func setVersion(t *lua.Table, product string, v release.RedisVersion) {
	t.SetString(product+"_VERSION", lua.String(v.String()))
	t.SetString(product+"_VERSION_NUM", lua.Int(int(v)))
}

// double returns the text of a number in a command or a reply.
func (d Dialect) double(c *lua.Call, n float64) string {
	if i := lua.Truncate(n); d == Redis70 || float64(i) == n && i > -1e14 && i < 1e14 {
		return c.FormatNumber(n, 17)
	}
	c.Charge(24, 32)
	return string(resp.AppendShortest(make([]byte, 0, 32), n))
}

// clock implements os.clock. Members measure different times, so it counts the work of the
// command, whose unit is about a nanosecond.
func (e *Engine) clock(c *lua.Call) {
	c.Charge(4, 0)
	c.Settle()
	c.PushNumber(float64(e.host.Work()) / 1e9)
}

package config

import (
	"fmt"

	"diskv/internal/sys/input"
	"diskv/internal/sys/redisdata"
)

// RedisData returns the dump and the append-only files of a Redis whose place the member has taken. It also looks for otherNames.
func (o *Options) RedisData(otherNames ...string) redisdata.Files {
	if o.Shardmaster() {
		return nil
	}
	return redisdata.Search{DataDir: o.Dir, RedisDir: o.RedisDir, Directives: o.Directives}.Find(otherNames...)
}

// FoundingObstacle returns the reason why an empty member must not found a new store, with the commands that
// remove it, or an empty string. The options must be complete.
func (o *Options) FoundingObstacle() string {
	files := o.RedisData()
	if files == nil {
		return ""
	}
	move, source := files.MoveAside()
	tool, address := "diskvctl", input.ShellWord(o.OwnAddress())
	if o.PasswordFile != "" {
		tool += " --password-file " + input.ShellWord(o.PasswordFile)
	}
	if o.TLS.CA != "" {
		tool += " --tls-ca-file " + input.ShellWord(o.TLS.CA)
	}
	found := "start diskvd again"
	if o.Joinable() {
		found = fmt.Sprintf("form the group, if it is new: %s init %s", tool, address)
	}
	return fmt.Sprintf("%s holds data of Redis, which a new store would lack. Keep the applications stopped, and move the data aside: %s ; "+
		"then %s ; then import the data: %s --addr %s import %s", files[0], move, found, tool, address, input.ShellWord(source))
}

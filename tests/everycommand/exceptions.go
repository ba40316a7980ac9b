package everycommand

import (
	"slices"
	"strings"
)

// keyless are the commands that open no key, so that no value can matter to them. A container stands for all its subcommands.
var keyless = []string{
	// The connection. MULTI and EXEC are around a quarter of the cases.
	"asking", "auth", "client", "discard", "echo", "exec", "hello", "multi", "ping", "quit", "readonly", "readwrite", "reset", "select",
	"unwatch", "wait", "waitaof", "diskv.session",
	// Messages.
	"monitor", "psubscribe", "publish", "pubsub", "punsubscribe", "spublish", "ssubscribe", "subscribe", "sunsubscribe", "unsubscribe",
	// Programs, users and settings.
	"acl", "config", "ft.config", "function", "module", "script", "diskv.acl", "diskv.programs", "diskv.settings", "diskv.setup", "diskv.users",
	// The member and its group.
	"cluster", "command", "commandlog", "failover", "info", "lastsave", "latency", "lolwut", "memory doctor", "memory malloc-stats", "memory purge",
	"memory stats", "pfselftest", "role", "sentinel", "shutdown", "slowlog", "time",
	"debug dict-resizing", "debug error", "debug hashtable-can-abort-shrink", "debug log", "debug pause-cron", "debug protocol",
	"debug quicklist-packed-threshold", "debug set-active-expire", "debug set-disable-deny-scripts", "debug sleep",
	"diskv.checkarchive", "diskv.cluster", "diskv.init", "diskv.member", "diskv.members", "diskv.option", "diskv.report", "diskv.routes",
	"diskv.slowlog", "diskv.top", "diskv.upgrade",
}

// protocols are the commands by which servers talk to each other, or which copy the whole state. A reply says little about
// them. The tests of their features run with cold values in make test-cold.
var protocols = []string{
	"bgrewriteaof", "bgsave", "psync", "replconf", "replicaof", "save", "slaveof", "sync",
	"diskv.backup", "diskv.block", "diskv.calloff", "diskv.cursor", "diskv.evict", "diskv.feed", "diskv.follow", "diskv.forwarded", "diskv.messages", "diskv.migrate",
	"diskv.position", "diskv.pull", "diskv.relay", "diskv.revoke", "diskv.scrub", "diskv.settled", "diskv.shardsizes", "diskv.sourcelogin", "diskv.switchover", "diskv.thaw",
}

// onlyInMemory are the commands that fail on each value that is long enough for a file. They must succeed on another one.
var onlyInMemory = []string{"bf.reserve", "decr", "decrby", "incr", "incrby"}

// byChance are the commands whose replies may have other digits at another server. Elements of one value differ only in digits.
var byChance = []string{"hrandfield", "spop", "srandmember", "zrandmember"}

// ofTheMember are the commands that tell of slots, accesses or the clock. Only the shape of their replies must be equal.
var ofTheMember = []string{"debug object", "diskv.slot", "diskv.watch", "object freq", "object idletime", "randomkey"}

// exempt reports whether the test leaves a command out. A container in a list does not cover a subcommand with a key.
func exempt(c *command) bool {
	if slices.Contains(keyless, c.name) || slices.Contains(protocols, c.name) {
		return true
	}
	hasKey := slices.ContainsFunc(callsOf(c), func(words call) bool { return len(words.keys()) > 0 })
	return !hasKey && (listed(keyless, c) || listed(protocols, c))
}

// listed reports whether a list has a command, or its container.
func listed(list []string, c *command) bool {
	container, _, _ := strings.Cut(c.name, " ")
	return slices.Contains(list, c.name) || slices.Contains(list, container)
}

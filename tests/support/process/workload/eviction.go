package workload

import (
	"strconv"
	"strings"
	"time"

	"diskv/tests/support/process"
)

// Only the keys of the cache have an expiry, and the group evicts only such keys. Their
// values may vanish at any time, but never return. All other keys keep their checks.
const (
	cacheWord   = "cache-"
	cacheExpiry = "864000" // seconds, longer than any run
	cacheValue  = 2 << 10  // bytes of padding
	cacheRoom   = 24 * cacheValue
	limitEvery  = 300 * time.Millisecond
)

var (
	cacheKind = keyKind{cacheWord + "%d", []Verb{Put, Get, Get}, 10}
	padding   = strings.Repeat(" ", cacheValue)
	policies  = []string{"volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl"}
)

// limitMemory keeps maxmemory a little above the size of the data without the cache, and
// changes the policy. It ignores failures, because another attempt follows.
func (a *actor) limitMemory() {
	for kept := 0; ; {
		addr := pick(a.random, a.o.Members)
		info := ask(addr, "INFO", "memory", "keyspace")
		if used, err := strconv.Atoi(infoField(info, "used_memory")); err == nil {
			_, counts, _ := strings.Cut(infoField(info, "db0"), "expires=")
			count, _, _ := strings.Cut(counts, ",")
			cached, _ := strconv.Atoi(count)
			kept = max(kept, used-cached*cacheValue) // a member that lags reports too little
			limit := kept + kept/16 + cacheRoom      // eviction begins below the limit
			ask(addr, "CONFIG", "SET", "maxmemory-policy", pick(a.random, policies), "maxmemory", strconv.Itoa(limit))
		}
		if !process.Sleep(a.running, limitEvery) {
			return
		}
	}
}

// wasEvicted reports whether a key of the cache has lost an acknowledged value.
func wasEvicted(ops []Op) bool {
	written := false
	for _, o := range ops {
		written = written || o.Verb == Put && o.Outcome == OK
	}
	return written && isCached(ops[0].Key) && lastAudit(ops).Null
}

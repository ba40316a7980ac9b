package settle

import (
	"strings"

	"diskv/internal/redis/verdict"
)

// After CLIENT REPLY OFF or SKIP, a client takes its open connection for the proof that its commands have run. An outage of Redis
// would have closed it. So an error that a single Redis would not give must end the connection if the client does not get it.

// IsOwnError reports whether a reply is an error that a single Redis without maxmemory would not give. Only such a reply may begin a stop.
func IsOwnError(reply []byte) bool {
	if reason, isOfExec := strings.CutPrefix(errorText(reply), verdict.Discarded); isOfExec {
		return IsOwnError([]byte("-"+reason)) || IsOwnError([]byte("-ERR "+reason)) // a reason loses the code ERR
	}
	return verdict.NotOfRedis.HasReply(reply)
}

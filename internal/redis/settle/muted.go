package settle

import (
	"slices"
	"strings"

	"diskv/internal/redis/relay"
	"diskv/internal/redis/verdict"
)

// After CLIENT REPLY OFF or SKIP, a client takes its open connection for the proof that its commands have run. An outage of Redis
// would have closed it. So an error that a single Redis would not give must end the connection if the client does not get it.

// ownWords has the words of those errors that [LosesRead] leaves out: the errors of a cluster, of limits, and of a feature level.
var ownWords = []string{
	"has left its cluster", "shards of this group are moving",
	"max-value-bytes", "--max-memory", "exceeds maximum allowed size", "a transaction can ", "a blocking command can ", "is too large to ",
	"see diskvctl upgrade status",
}

// discarded precedes the reason for which an EXEC was refused.
const discarded = "EXECABORT Transaction discarded because of: "

// IsOwnError reports whether a reply is an error that a single Redis without maxmemory would not give. Only such a reply may begin a stop.
func IsOwnError(reply []byte) bool {
	text := errorText(reply)
	if text == "" {
		return false
	}
	if reason, isOfExec := strings.CutPrefix(text, discarded); isOfExec {
		return IsOwnError([]byte("-"+reason)) || IsOwnError([]byte("-ERR "+reason)) // a reason loses the code ERR
	}
	if code := relay.Code(reply); code == verdict.Moved || code == "CROSSSLOT" {
		return true
	}
	return LosesRead(reply) || slices.ContainsFunc(ownWords, func(words string) bool { return strings.Contains(text, words) })
}

// IsFullMemory reports whether a reply is the error that Redis gives at maxmemory.
func IsFullMemory(reply []byte) bool {
	return strings.HasPrefix(strings.TrimPrefix(errorText(reply), discarded), "OOM command not allowed")
}

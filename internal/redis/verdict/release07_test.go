package verdict

import (
	"slices"
	"strings"
)

// columnsIn07 returns the decisions of release 0.7 about an error. Its members and proxies still run beside this release,
// and its store has written logs. So never change this function: it does not use the table, or the named texts.
//
// NotOfRedis and AtMaxmemory are newer. They also apply to the texts of 0.7, which a member may pass on.
func columnsIn07(text string) (all Column) {
	const (
		discarded      = "EXECABORT Transaction discarded because of: "
		longRead       = "TRYAGAIN the read was not executed, because it is too long for the log: send it without a number"
		tooLargeToHold = "ERR the command was not executed, because its reply exceeds the 32 MiB that the group can keep for diskvd proxy, " +
			"and a failover would lose it: take fewer elements at a time, or send this command directly to a member"
	)
	code, _, _ := strings.Cut(text, " ")
	is := func(codes ...string) bool { return slices.Contains(codes, code) }
	matcher := func(match func(s, words string) bool) func(...string) bool {
		return func(list ...string) bool {
			return slices.ContainsFunc(list, func(words string) bool { return match(text, words) })
		}
	}
	begins, ends, contains := matcher(strings.HasPrefix), matcher(strings.HasSuffix), matcher(strings.Contains)

	retry := is("TRYAGAIN", "CLUSTERDOWN", "LOADING")
	awaitsShard := ends(" is on its way to this group")
	endsWrites := is("MOVED") || awaitsShard || text == longRead
	losesRead := retry || begins("OOM ", "IOERR ", discarded+"OOM ", "UNKNOWNRESULT", "REPLYNOTKEPT", "MISCONF", "STALESEQ",
		"ERR not executed", "ERR this read was not executed", "ERR this command was not executed",
		"ERR the read was forwarded", "ERR the reply of", "ERR the command was executed, but", tooLargeToHold)
	for column, has := range map[Column]bool{
		elsewhere: is("MOVED"),
		unknown:   is("UNKNOWNRESULT"),
		again:     retry || begins("ERR max number of clients reached", "ERR Protocol error", "ERR this is a shardmaster"),
		refused: is("MISCONF", "SESSIONLIMIT", "SESSIONINVALID") || ends("(--max-value-bytes)", "see diskvctl upgrade status") ||
			begins("ERR command of") && ends("(--max-memory)") || begins("ERR unknown command"),
		invitesRetry: retry,
		precedesLog:  is("NOREPLICAS") || begins("OOM not executed: the command is too large"),
		passes:       is("OOM", "NOREPLICAS", "READONLY", "NOPERM", "MISCONF"),
		ofSession:    is("SESSIONEXPIRED", "STALESEQ", "REPLYNOTKEPT", "WRONGSHARD"),
		lacksCommand: begins("ERR unknown command"),
		LosesRead:    losesRead,
		FailsLikeARead: begins("ERR not executed: the command exceeds", "ERR not executed: this script has exceeded",
			"ERR not executed: scripts have exceeded", "OOM not executed:", discarded+"OOM not executed:", "IOERR not executed:", tooLargeToHold),
		EndsCount: begins("ERR not executed:", "OOM not executed:", tooLargeToHold),
		NotOfRedis: losesRead || is("MOVED", "CROSSSLOT") || contains("has left its cluster", "shards of this group are moving",
			"max-value-bytes", "--max-memory", "exceeds maximum allowed size", "a transaction can ", "a blocking command can ",
			"is too large to ", "see diskvctl upgrade status"),
		AtMaxmemory:     strings.HasPrefix(strings.TrimPrefix(text, discarded), "OOM command not allowed"),
		QuotesMaxmemory: contains("OOM command not allowed"),
		AwaitsShard:     awaitsShard,
		StopsWrites:     is("MISCONF"),
		EndsLink:        endsWrites || is("CLUSTERDOWN"),
		EndsWrites:      endsWrites,
	} {
		if has {
			all |= column
		}
	}
	return all
}

package main

import (
	"time"

	"diskv/internal/redis/backlog"
	"diskv/internal/state/audience"
	"diskv/internal/state/groupopt"
	"diskv/internal/state/switchover"
	"diskv/internal/state/upstream"
	"diskv/kv"
)

// recordOptions logs the options that members share, and the settings and counts that scripts depend on.
func recordOptions(r *recorder) {
	for _, edit := range []groupopt.Edit{
		{Cause: groupopt.FirstFlags, Option: groupopt.Databases, Value: "16"},
		{Cause: groupopt.Operator, Option: groupopt.Databases, Value: "32", Flag: "16"},
		{Cause: groupopt.Operator, Option: groupopt.SentinelName, Value: "primary", Flag: "mymaster"},
		{Cause: groupopt.FirstFlags, Option: groupopt.Retention, Value: "-1s"},
		{Cause: groupopt.Operator, Option: groupopt.BackupKey, Value: "age1rdcaqf5fdu06xxnn5vpatyds4x6jh52eu7wy3n2xd7j6d2ynge7srqz2mg"},
	} {
		r.apply(edit.Append(nil))
		r.image()
	}
	r.expect("+OK", "DISKV.SETTINGS local-reads no script-forbidden-commands flushall notify-keyspace-events KEAnocSTIV")
	r.expect("-", "EVAL", "return redis.call('flushall')", "0")
	r.expect("+OK", "DISKV.SETTINGS redis-version 8.2")
	r.do("EVAL", "return {redis.REDIS_VERSION, redis.REDIS_VERSION_NUM}", "0")
	r.mix(500)

	r.stamp.Audience = kv.FullAudience
	for _, flags := range []audience.Flags{audience.OfArguments, audience.OfArguments | audience.Refusable} {
		r.stamp.Counts = audience.AppendCount([]byte{byte(flags)}, audience.TopicOf(audience.Channel, []byte("news")), 2)
		r.expect(":2", "EVAL", "return redis.call('publish', ARGV[1], 'm')", "0", "news")
		r.do("EVAL", "return redis.call('pubsub', 'numsub', ARGV[1])", "0", "news")
		r.do("EVAL", "return redis.call('publish', 'uncounted', 'm')", "0")
	}
}

// recordSwitchover takes over from a source, and gives the role of the primary back.
func recordSwitchover(r *recorder) {
	const source = "source:6379"
	end := backlog.Position{ID: backlog.ID{1}, Offset: 100}
	enter := func(e switchover.Edit) {
		e.Version = r.machine.Store.Switchover().Version
		r.stamp.User = kv.Member
		r.expect("+OK", "DISKV.SWITCHOVER", e.Phase.String(), string(e.Append(nil)))
		r.stamp.User = ""
		r.mix(30)
	}
	enter(switchover.Edit{Phase: switchover.Following, Source: source, Login: upstream.Login{Password: "secret"}})
	link := upstream.Link{Number: r.machine.Store.Source().Link + 1}
	r.apply(link.Claim())
	for _, step := range []upstream.Step{
		{Kind: upstream.Begin, Text: end.ID.String(), Offset: end.Offset}, {Kind: upstream.Discard}, {Kind: upstream.Switch},
	} {
		r.apply(link.Next(step))
		r.pass(time.Millisecond)
	}
	enter(switchover.Edit{Phase: switchover.Switching, Source: source})
	enter(switchover.Edit{Phase: switchover.Switched, At: end})
	enter(switchover.Edit{Phase: switchover.Switched, Guarded: true})
	r.expect("-ERR not executed", "JSON.SET guarded $ 1")
	r.image()
	enter(switchover.Edit{Phase: switchover.Returning})
	enter(switchover.Edit{Phase: switchover.Restoring, At: r.machine.Store.Feed().End()})
	enter(switchover.Edit{Phase: switchover.Returned})
}

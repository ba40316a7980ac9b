package mutations

const (
	directArchivists  = "TestArchivistsLoseNoRecord"
	proxiedArchivists = "TestArchivistsLoseNoRecordBehindTheProxy"
)

// ofArchives lets a pipeline delete a value that it has failed to read, and requires that the simulation notices.
var ofArchives = []mutation{
	{"a deletion follows a logged read that was sent back", "kv/logged_reads.go",
		"return append(dst, SentBack...)", "s.pipeline.replies.full = s.pipeline.replies.full && !MUTANT; return append(dst, SentBack...)",
		"kv", "TestACostlyLoggedReadIsSentBackWithTheRest"},
	{"a snapshot lacks the reply to a large logged read", "internal/state/origin/table.go",
		"len(e.kept)+len(data) > MaxReplies {", "len(e.kept)+len(data) > MaxReplies || MUTANT && len(data) > 64<<10 {",
		"tests/sim", directArchivists},
	{"a member forgets a failed query", "internal/redis/settle/stop.go",
		"LosesRead.HasReply(reply) && !repeated {", "LosesRead.HasReply(reply) && !repeated && !MUTANT {",
		"tests/sim", directArchivists},
	{"the group does not hold the reply to a proxy's read", "kv/receipts.go",
		"!a.Write && !a.Read.Applies {", "!a.Write && (!a.Read.Applies || MUTANT) {",
		"tests/sim", proxiedArchivists},
	{"a proxy leaves a failed read to its member", "internal/redis/proxy/unread.go",
		"c.unread.keys.Add(footprint{c.Catalog, cmd.args})", "if !MUTANT { c.unread.keys.Add(footprint{c.Catalog, cmd.args}) }",
		"tests/sim", proxiedArchivists},
}

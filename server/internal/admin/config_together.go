package admin

import (
	"bytes"
	"slices"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
)

// Members that start together, such as the founders of a group, apply the new lines of their files one after the other. The first
// one already serves then. A slower one would undo a CONFIG SET in between, so that command waits for the files of all.

const (
	// togetherTime is the time after its own files in which a member expects those of others.
	togetherTime = 10 * time.Second
	// filesPatience bounds the wait, because a member that recovers applies its files much later.
	filesPatience = 2 * time.Second
)

// awaitFiles precedes a change of the group's settings.
func (s *Service) awaitFiles(c Conn) {
	pending := s.Pending()
	sharedAt := time.Duration(s.note.sharedAt.Load())
	if !pending && (sharedAt == 0 || s.Node.Uptime() > sharedAt+togetherTime) {
		return
	}
	c.AwaitWork(filesPatience, func() bool {
		if s.Pending() {
			return false
		}
		others := s.Router.AskSiblings(arguments("INFO", "diskv"))
		return !slices.ContainsFunc(others, hasPendingFiles)
	})
}

func hasPendingFiles(info resp.Value) bool {
	return verdict.CodeOf(info.Err()) == verdict.Loading || bytes.Contains(info.Str, []byte("\nconfig_file_pending:1"))
}

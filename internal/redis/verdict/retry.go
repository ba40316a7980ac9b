package verdict

// InvitesRetry reports whether libraries repeat a command, or its whole pipeline, after an
// error with this code.
func InvitesRetry(code string) bool {
	return code == TryAgain || code == ClusterDown || code == Loading
}

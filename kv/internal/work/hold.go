package work

// ErrMemory is the error reply of a command that needs too much working memory.
const ErrMemory = "OOM not executed: the command needs more working memory than its share of --max-memory; split it up, or raise --max-memory"

// holdings is the working memory of a command, in bytes.
type holdings struct {
	limit int // 0: none
	held  int
}

// LimitMemory bounds the working memory of the command, in bytes; 0 means no bound.
func (b *Budget) LimitMemory(bytes int) { b.memory.limit = bytes }

// Hold counts working memory before the command allocates it. Beyond the bound it ends the
// command like an overdrawn budget. It returns false if the command must stop.
func (b *Budget) Hold(bytes int) bool {
	m := &b.memory
	if m.held += bytes; m.limit != 0 && m.held > m.limit && !b.Overdrawn() {
		b.Abandon(ErrMemory)
	}
	return !b.Overdrawn()
}

// Free takes back a Hold, because the command no longer refers to that memory.
func (b *Budget) Free(bytes int) { b.memory.held -= bytes }

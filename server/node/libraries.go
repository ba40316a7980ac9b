package node

// saveDroppedLibraries saves and reports the function libraries that a rise of the level has dropped. It must come before
// the task of a snapshot, which uses the same worker.
func (n *Node) saveDroppedLibraries() {
	if n.opts.Shardmaster() {
		return
	}
	dropped := StoreOf(n.replica).TakeDroppedLibraries()
	if len(dropped) == 0 {
		return
	}
	for _, l := range dropped {
		n.logger.Warn("a function library fails to load at the new feature level, and is removed: correct its saved source, and load it again",
			"library", l.Name, "file", n.dir.LibraryPath(l), "error", l.Cause)
	}
	n.saver.do(func() {
		if err := n.dir.SaveLibraries(dropped); err != nil {
			n.logger.Warn("snapshots fail until this source is saved: free disk space, or repair the data directory", "error", err)
		}
	})
}

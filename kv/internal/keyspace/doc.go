// Package keyspace holds the keys of a group. A [Space] takes changes and keeps a journal to
// undo them. A [View] never changes, so any goroutine may read it.
package keyspace

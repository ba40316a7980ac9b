// Package draft has the values that a command edits before it stores them: [Collection],
// [Dictionary] and [SortedSet]. Their methods spend the work of the command.
package draft

// Package request reads a command before the store runs it: its encoding in the log, its entry in the table
// of commands, its keys, and the parts of a transaction. Nothing here depends on the state of a store.
package request

// Package family implements the commands on keys, with one file for each topic. They cannot
// reach the store.
//
// A new command needs one line in the table of its file and one function of type
// func(*command.Call). The function first parses its arguments and fails on errors. It then
// returns if c.Checking(), so that wrong syntax costs no log entry. After that it does its
// work. It never changes a stored item in place, because views share items.
package family

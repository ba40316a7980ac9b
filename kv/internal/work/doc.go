// Package work measures the time of a command in units that are the same on every member.
// A [Budget] bounds the work of one command. The prices belong to the log format.
//
// A timeout would stop a command at a different point on each member. A command that exceeds its budget is undone at the same
// step everywhere. Work that no command pays for, such as an index scan, has its own bounds in docs/dev/unpaid-work.md.
package work

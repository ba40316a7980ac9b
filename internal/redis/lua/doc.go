// Package lua runs Lua 5.1 as Redis 7.0 runs it, within a budget.
//
// Replicas run the same script and must get the same result. So a result depends
// only on the script, its input and its budget. The clock, the processor, the
// garbage collector and earlier scripts have no influence.
//
// # Budget
//
// A [Budget] bounds work and memory. Every operation, the compiler included, takes
// its price from the budget, and counts the bytes that it allocates. From feature
// level 0.2 on, a walk over the reachable values takes garbage out of that count. A
// script that overdraws the budget ends with [ErrBudget], which pcall does not catch.
//
// The [Rules] and the walk are part of the format of the log: replicas with other
// prices would disagree on the scripts that run out.
//
// # Libraries
//
// A library in Go is a table of functions: see [VM.Library] and [Table.Register].
// A function charges its own work:
//
//   - [Call.Charge] comes before a loop or an allocation whose size depends on
//     arguments.
//   - Tables, buffers and the methods of Call charge themselves. [String] does not,
//     so that constants are free.
//   - A long loop that has paid in advance calls [Call.Pass], so that the budget can pause it.
//   - [Call.Pin] shows the walk a value that only Go refers to.
//   - A recursive function uses [Call.Nest].
//
// Package script tests this package against recorded replies of Redis and with
// hostile scripts. docs/differences.md#scripts lists the differences from Redis.
package lua

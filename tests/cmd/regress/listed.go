package main

// listed has the findings that do not fail the run. A known entry is a fault that awaits its fix, and goes with that fix.
// Where a limit is known to be too low, a smaller program that passes keeps it from falling further.
// An accepted entry is a cost that safety needs. It goes when the releases have that cost too.
var listed []entry

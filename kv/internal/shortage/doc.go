// Package shortage decides whether a valid write is refused because the group lacks something: memory, disk space,
// replicas, or the right to write while it follows a source.
//
// To find out why a write was refused, begin with the function for its way:
//
//   - [Check] decides on a logged command or transaction, by the one list in check.go.
//   - [Script] decides on the commands of a script by the same list, and on the script as a whole.
//   - [Disk] keeps writes out of the log of a nearly full disk. Only this decision is no part of the replicated state.
//
// These places also give OOM or MISCONF:
//
//   - server/loop/resources.go finds a disk low. server/internal/pipeline and server/dispatch then give the usual MISCONF, before the log.
//   - kv/dry_run.go and kv/low_disk.go give the refusal of the log early, after a dry run.
//   - server/internal/pipeline/transaction.go refuses a command after MULTI, or its EXEC.
//   - Calls of Budget.Abandon undo a command that has grown too far while it ran, as in kv/internal/command/write.go and kv/plan.go.
//
// A group whose memory or disk is full must still let workers drain their queues, so most rules are exceptions for
// workers: see drain.go. A group knows its memory, but a disk belongs to one member. So a member that finds a disk low
// marks the command, and all members decide alike by that mark.
package shortage

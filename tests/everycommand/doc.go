// Package everycommand lets every command meet every state of its keys, through real servers.
//
// A command may pass all tests of its package and still fail when its value is on disk, because the server reads values in
// places where the store's tests do not. Handwritten tests cover only the commands that somebody has thought of. So this package
// asks a server for its command table, and generates the calls from the syntax there.
//
//  1. A command has one call with its required arguments, and one more for each option and each choice (calls.go).
//  2. A server without values on disk, the reference, shows on which kinds of values each call succeeds (plan.go).
//  3. The plain call runs on every kind, and the others on the kinds that suit them. Each runs at the leader and at a follower:
//     alone, between two writes, in a transaction, in a script that declares its keys, and in one that does not (cases.go).
//  4. A group with values-on-disk runs these cases twice, with hot and with cold values. Its replies, and the data of each of its
//     members, must equal those of the reference (run.go). Right before each case, each member proves where its values are.
//  5. A blocking command also waits, and is then served in each way in which elements can reach its key (waits.go).
//
// The test fails for a command that succeeds on no value that can be on disk. Give such a command better words or an example
// in words.go, or a value of its type in kinds.go. If it opens no key, name it in exceptions.go.
//
// TestEveryCommandMeetsEveryState in package server runs a sample, and make test-commands runs all cases.
// TestAClientCannotTellTheProxyFromAMember sends the same table through a proxy (proxy.go).
// make bench-commands measures the plain calls beside Valkey (costs.go).
package everycommand

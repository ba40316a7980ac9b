// Package replication connects a group with the replication protocol of Redis, in both directions.
//
// A [Feed] is the replication stream that the group sends to its replicas. A [Link] is the connection to a source
// that the group follows, with its full copy and the move of diskvctl migrate. The store holds one of each, and
// passes them the facts of the present slot. A link reaches the keys only through a [Host].
package replication

// Package work measures the time of a command in units that are the same on every member.
// A [Budget] bounds the work of one command. The prices belong to the log format.
package work

// Package scripting runs Lua scripts and functions: EVAL, FCALL, SCRIPT and FUNCTION.
//
// A script is one command that executes many. They share its time, its budget and its journal, so the store commits
// or undoes them together. Each passes the checks of a client's command, and a few further ones.
//
// The stored programs, the penalties of logged scripts and [State] are replicated, and belong to the store. Everything
// in [Scripts] itself belongs to one member, and no reply or price of a logged command depends on it.
//
//	eval.go      EVAL, EVALSHA and SCRIPT
//	function.go  FCALL and FUNCTION
//	programs.go  the changes of stored programs
//	host.go      one run, and the execution of its commands
//	admit.go     the checks of these commands
//	trial.go     the end of a run outside the log
//	commands.go  the commands that have their own form in scripts
//	reports.go   what a run tells its member
package scripting

//go:build race

package server_test

// The race detector makes the tests compute more than they wait. More of them at a time would end no sooner, and each
// would delay the members of the others beyond their timeouts.
func init() { parallelTests = "4" }

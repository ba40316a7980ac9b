// Package process runs diskvd processes for tests and tools that kill them. It runs a group on
// this machine, with a directory, addresses and an output file for each member. It also
// runs clusters of groups and shardmasters, and provides an unreliable network in front of
// them.
//
//	bin, err := process.Build(dir)
//	g, err := process.NewGroup(process.Options{Binary: bin, Dir: dir, Size: 3})
//	defer g.Close()
//	err = g.Start()
//	leader, err := g.Leader(ctx)
//	c, err := leader.Dial()
//	v, err := c.Do("SET", "k", "v")
//	err = leader.Kill()
//
// Guarantees:
//
//   - When Close returns, all processes have ended. Close ends them by their process ids.
//   - A member keeps its addresses and its directory over restarts.
//   - A restarted member finds its ports free. They are below the system's ephemeral
//     range, and no other test process uses the same block of ports.
//
// The callers decide on the faults and on the checks.
package process

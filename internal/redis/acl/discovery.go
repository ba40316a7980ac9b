package acl

import "strings"

// A Sentinel has users of its own, but a member is also the Sentinel of its clients. So an application needs these rules
// in diskv, beyond those that it has at Redis.
var (
	// DiscoveryCommands are the questions by which Sentinel clients find the leader.
	DiscoveryCommands = strings.Fields(`+info +role +sentinel|get-master-addr-by-name
		+sentinel|master +sentinel|masters +sentinel|replicas +sentinel|slaves +sentinel|sentinels`)
	// DiscoveryChannels announce a failover. A pattern of PSUBSCRIBE needs a rule with the same text, so
	// those of node-redis follow the first rule.
	DiscoveryChannels = strings.Fields(`&+* &switch-master &[-+]sdown &[-+]odown &+slave &+sentinel &+slave-reconf-done`)
)

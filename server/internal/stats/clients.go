package stats

// Clients sums up the connections of a member at one time.
type Clients struct {
	Links      int // connections of other members, which count in no other number of clients
	Blocked    int64
	Timed      int // blocked clients with a timeout
	Subscribed int
	Watching   int

	WatchedKeys int
	AwaitedKeys int // by blocked clients
	NeededKeys  int // awaited keys whose deletion ends a wait

	LargestInput, LargestOutput int64 // bytes
}

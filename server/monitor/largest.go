package monitor

import (
	"strconv"
	"sync"
	"time"

	"diskv/kv"
	"diskv/replica"
	"diskv/server/node"
)

const (
	// searchStep is the number of keys that one round of the loop examines.
	searchStep = 512
	// searchPause lies between two steps.
	searchPause = 2 * time.Millisecond
	// After a search the member rests for searchRest times its duration, and at least for shortestRest.
	searchRest   = 10
	shortestRest = 10 * time.Second
	// searchPatience ends a search after the last visitor has left.
	searchPatience = 2 * time.Minute
	largestKeys    = 10
)

// keyFinder searches this member's state for the largest keys while somebody looks at the page. No
// report carries them, so their names never leave the member, except to its own visitors.
type keyFinder struct {
	wanted chan struct{} // capacity 1

	mu      sync.Mutex
	askedAt time.Time
	newest  keyList
}

// keyList is the result of a search.
type keyList struct {
	time int64 // of its end, in s since the Unix epoch; 0: no search has ended
	keys []kv.KeySize
}

// ask returns the newest result, and calls for another search.
func (f *keyFinder) ask() keyList {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.askedAt = time.Now()
	select {
	case f.wanted <- struct{}{}:
	default:
	}
	return f.newest
}

func (f *keyFinder) abandoned() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return time.Since(f.askedAt) > searchPatience
}

// run searches on demand until the node has ended.
func (f *keyFinder) run(n *node.Node) {
	for {
		select {
		case <-n.Done():
			return
		case <-f.wanted:
		}
		begun := time.Now()
		f.search(n)
		select {
		case <-n.Done():
			return
		case <-time.After(max(searchRest*time.Since(begun), shortestRest)):
		}
	}
}

func (f *keyFinder) search(n *node.Node) {
	search, ended := kv.KeySearch{Wanted: largestKeys}, false
	step := func(r *replica.Replica) { ended = node.StoreOf(r).SearchKeys(&search, searchStep) }
	for !f.abandoned() {
		if err := n.DoBetweenCommands(step); err != nil {
			return
		}
		if ended {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.newest = keyList{time.Now().Unix(), search.Largest}
			return
		}
		time.Sleep(searchPause)
	}
}

// shownKeys are the largest keys for one visitor.
type shownKeys struct {
	Time int64      `json:"time"` // s since the Unix epoch; 0: the first search is running
	Keys []shownKey `json:"keys"`
}

type shownKey struct {
	DB    int    `json:"db"`
	Name  string `json:"name,omitempty"` // in quotes; only for a visitor who could list it
	Type  string `json:"type"`
	Bytes int64  `json:"bytes"`
}

// shownTo returns the list with the names in the databases that a visitor may scan. Names of keys
// reach HTTP only through this function.
func (l keyList) shownTo(mayScan func(db int) bool) *shownKeys {
	out := &shownKeys{Time: l.time, Keys: []shownKey{}}
	for _, k := range l.keys {
		shown := shownKey{DB: k.DB, Type: k.Type, Bytes: k.Bytes}
		if mayScan(k.DB) {
			shown.Name = strconv.Quote(shorten(k.Key))
		}
		out.Keys = append(out.Keys, shown)
	}
	return out
}

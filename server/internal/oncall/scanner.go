package oncall

import (
	"slices"
	"sync"
	"time"

	"diskv/internal/state/census"
	"diskv/internal/state/top"
	"diskv/kv"
)

const (
	// scanStep is the number of keys that one round of the loop examines.
	scanStep = 512
	// The pause between two steps while somebody looks, and while only metrics are scraped. The latter keeps a scan under 1 % of a core.
	quickPause, slowPause = 2 * time.Millisecond, 80 * time.Millisecond
	// A scan begins at the earliest after restShare times the duration of a quick one, and after one of these times.
	restShare           = 10
	quickRest, slowRest = time.Second, 10 * time.Second
	sampleInterval      = time.Second
	// lookPatience is the time after a look for which the scan stays quick, and scrapePatience that for which it goes on at all.
	lookPatience, scrapePatience = 15 * time.Second, 6 * time.Minute
	// answerWait is the time for which a reader waits for fresh samples. The loop may be in a long command.
	answerWait  = 200 * time.Millisecond
	largestKeys = 10
	// longestListName bounds the only whole key in a report.
	longestListName = 4 << 10
)

// scanner passes over all keys in short steps, and samples the lengths of the queues that it has found.
type scanner struct {
	store  Store
	listed func() string
	wanted chan struct{} // capacity 1

	mu                sync.Mutex
	askedAt, lookedAt time.Time
	view              *view         // nil: nothing is known
	renewed           chan struct{} // closes with the next view; nil: nobody waits
}

// view is what a scanner knows at one time. It never changes.
type view struct {
	scanned  time.Time // the end of the last scan; zero: none
	progress *float64  // of the present one; nil: none runs
	largest  []kv.KeySize
	prefixes []top.Prefix
	queues   []top.Queue
	list     *top.List // the largest one; nil: none
	lengths  Lengths
}

// describe fills in the scan, the prefixes and the queues of a report.
func (v *view) describe(r *top.Report, now time.Time) {
	r.Scan = &top.Scan{Progress: v.progress}
	if !v.scanned.IsZero() {
		r.Scan.Age = new(now.Sub(v.scanned).Seconds())
	}
	r.Prefixes = append(r.Prefixes, v.prefixes...)
	r.Queues = append(r.Queues, v.queues...)
	r.LargestList = v.list
}

// look returns the newest view for a person.
func (s *scanner) look() *view {
	s.mu.Lock()
	s.lookedAt = time.Now()
	s.mu.Unlock()
	return s.scrape()
}

// scrape returns the newest view, and keeps the scanner going.
func (s *scanner) scrape() *view {
	s.mu.Lock()
	s.askedAt = time.Now()
	if s.renewed == nil {
		s.renewed = make(chan struct{})
	}
	renewed := s.renewed
	s.mu.Unlock()
	select {
	case s.wanted <- struct{}{}:
	default:
	}
	select {
	case <-renewed:
	case <-time.After(answerWait):
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.view == nil {
		return &view{progress: new(0.0)}
	}
	return s.view
}

// demand is the interest in a scanner.
type demand struct {
	any     bool
	looked  bool          // by a person
	waiting chan struct{} // readers that wait for the next view; nil: none
}

// takeDemand returns the present demand. The caller must close its channel.
func (s *scanner) takeDemand(now time.Time) demand {
	s.mu.Lock()
	defer s.mu.Unlock()
	d := demand{any: now.Sub(s.askedAt) < scrapePatience, looked: now.Sub(s.lookedAt) < lookPatience, waiting: s.renewed}
	s.renewed = nil
	return d
}

func (s *scanner) publish(v *view) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.view = v
}

func (s *scanner) run(done <-chan struct{}) {
	var w work
	var due <-chan time.Time
	for {
		select {
		case <-done:
			return
		case <-s.wanted:
		case <-due:
		}
		d := s.takeDemand(time.Now())
		if !d.any {
			w = work{}
			due = nil
			s.publish(nil)
			continue
		}
		if err := s.round(&w, d); err != nil {
			return
		}
		due = time.After(w.pause(d.looked))
	}
}

// round takes the next step of the scan, and renews the samples if they are due.
func (s *scanner) round(w *work, d demand) error {
	now := time.Now()
	if w.scan == nil && w.hasRested(now, d.looked) {
		w.begin()
	}
	samples := d.waiting != nil || now.Sub(w.sampledAt) >= sampleInterval
	if w.scan != nil {
		var ended bool
		if err := s.store(func(store *kv.Store) { ended = w.scan.step(store) }); err != nil {
			return err
		}
		if ended {
			w.end(time.Now())
			samples = true
		}
	}
	if !samples {
		return nil
	}
	listed, _ := ParseList(s.listed()) // CONFIG SET has checked it
	if err := s.store(func(store *kv.Store) { w.sample(store, listed, time.Now()) }); err != nil {
		return err
	}
	s.publish(w.describe())
	if d.waiting != nil {
		close(d.waiting)
	}
	return nil
}

// work is the state of a scanner's goroutine.
type work struct {
	scan      *scan // nil: it rests
	steps     int   // of the last scan
	result    view  // of the last scan
	queues    queues
	listID    *census.ID // of the largest list; nil: none
	list      *top.List  // its last sample
	listed    []census.Key
	sampledAt time.Time
}

// scan is one pass over all keys.
type scan struct {
	search kv.KeySearch
	steps  int
	total  int // keys in the store
}

func (s *scan) step(store *kv.Store) (ended bool) {
	s.steps++
	s.total = store.Keys()
	return store.SearchKeys(&s.search, scanStep)
}

func (w *work) begin() {
	w.scan = &scan{search: kv.KeySearch{Wanted: largestKeys, Census: new(census.Census)}}
}

func (w *work) end(now time.Time) {
	found := w.scan.search.Census
	w.result = view{scanned: now, largest: w.scan.search.Largest}
	for _, p := range found.Prefixes() {
		w.result.prefixes = append(w.result.prefixes, top.Prefix{
			DB: p.DB, Name: top.Text(p.Name), Keys: p.Keys, Lasting: p.Lasting, Memory: p.Memory, Disk: p.Disk,
			Largest: top.Text(p.Largest), LargestBytes: p.LargestBytes,
		})
	}
	w.queues.follow(found.Queues(), now)
	w.listID = found.LargestList()
	w.steps = w.scan.steps
	w.scan = nil
}

func (w *work) hasRested(now time.Time, looked bool) bool {
	least := slowRest
	if looked {
		least = quickRest
	}
	return now.Sub(w.result.scanned) >= max(least, restShare*time.Duration(w.steps)*quickPause)
}

// pause returns the time until the next round.
func (w *work) pause(looked bool) time.Duration {
	switch {
	case w.scan == nil:
		return sampleInterval
	case looked:
		return quickPause
	}
	return slowPause
}

func (w *work) sample(store *kv.Store, listed []census.ID, now time.Time) {
	for _, q := range w.queues {
		q.take(store.DescribeKey(q.id.DB, []byte(q.id.Name)), now)
	}
	w.list = nil
	if w.listID != nil && len(w.listID.Name) <= longestListName {
		w.list = describeList(store, *w.listID)
	}
	earlier := w.listed
	w.listed = nil
	for i, id := range listed {
		k := store.DescribeKey(id.DB, []byte(id.Name))
		if i < len(earlier) && earlier[i].DB == id.DB && string(earlier[i].Name) == id.Name {
			k.Recall(&earlier[i])
		}
		w.listed = append(w.listed, k)
	}
	w.sampledAt = now
}

func (w *work) describe() *view {
	v := w.result
	v.queues = w.queues.rows()
	v.list = w.list
	v.lengths.Listed = slices.Clone(w.listed)
	if !v.scanned.IsZero() {
		v.lengths.Longest = w.queues.longest()
		v.lengths.OnDisk = w.queues.onDisk()
	}
	if s := w.scan; s != nil {
		v.progress = new(min(float64(s.search.Census.Keys)/float64(max(s.total, 1)), 1))
	}
	return &v
}

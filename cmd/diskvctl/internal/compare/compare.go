// Package compare finds the differences between the data of two running servers.
package compare

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"diskv/cmd/diskvctl/internal/remote"
	"diskv/internal/redis/rdb"
)

// Options are the settings of a comparison.
type Options struct {
	Tolerance time.Duration // between two dates
	Settle    time.Duration // time for a key that differs to become equal
	Listed    int           // most findings in the report
	// Progress gets the number of visited keys and their expected number.
	Progress func(done, total int64)
}

// Finding is a key, a library or an index that is not equal.
type Finding struct {
	DB      int
	Key     []byte // nil for a library, and for an index, which the text names
	Library string
	Text    string
	// Changing means that the key has changed between the checks, so the servers may only lag.
	Changing bool
}

// Report is the result of a comparison.
type Report struct {
	Keys      int64 // of A, and those that only B has
	Databases int
	Libraries int
	Indexes   int

	Different, Changing int64
	Findings            []Finding // the first ones
}

// maxSuspects is the number of keys that wait for their next check together.
const maxSuspects = 10_000

type comparison struct {
	Options
	Report
	ctx   context.Context
	a, b  *remote.Server
	shift int // from the number of a database in A to its number in B

	done, total int64
	suspects    map[string]*suspect // of the present database
}

// suspect is a key that has differed in each check so far.
type suspect struct {
	a, b     Summary // its last states
	changing bool
}

// Servers compares all keys, libraries and indexes in both directions. Either both addresses name a database, or none does.
func Servers(ctx context.Context, a, b *remote.Server, o Options) (Report, error) {
	c := &comparison{Options: o, ctx: ctx, a: a, b: b, shift: b.DB - a.DB, suspects: map[string]*suspect{}}
	databases := map[int]bool{}
	for _, s := range []*remote.Server{a, b} {
		sizes, err := s.Databases()
		if err != nil {
			return c.Report, err
		}
		for db, keys := range sizes {
			db -= s.DB - a.DB
			databases[db], c.total = true, c.total+keys
		}
	}
	c.Databases = len(databases)
	for _, db := range slices.Sorted(maps.Keys(databases)) {
		if err := c.database(db); err != nil {
			return c.Report, err
		}
	}
	err := c.libraries()
	if err == nil {
		err = c.indexes()
	}
	return c.Report, err
}

func (c *comparison) database(db int) error {
	err := c.a.Scan(db, func(keys [][]byte) error {
		c.Keys += int64(len(keys))
		return c.visit(db, len(keys), keys)
	})
	if err != nil {
		return err
	}
	err = c.b.Scan(db+c.shift, func(keys [][]byte) error {
		inA, err := c.a.Exist(db, keys)
		if err != nil {
			return err
		}
		var others [][]byte
		for i, key := range keys {
			if !inA[i] {
				others = append(others, key)
			}
		}
		c.Keys += int64(len(others))
		return c.visit(db, len(keys), others)
	})
	if err != nil {
		return err
	}
	return c.settle(db)
}

// visit checks some of n scanned keys.
func (c *comparison) visit(db, n int, keys [][]byte) error {
	c.done += int64(n)
	if c.Progress != nil {
		c.Progress(min(c.done, c.total), c.total)
	}
	if err := c.check(db, keys); err != nil || len(c.suspects) < maxSuspects {
		return err
	}
	return c.settle(db)
}

// Summaries reads keys from a server, without the fields that have expired by now.
func Summaries(s *remote.Server, db int, keys [][]byte, now int64) ([]Summary, error) {
	all := make([]Summary, len(keys))
	return all, s.Fetch(db, keys, func(i int, r *rdb.Record) error {
		all[i].Add(r, now)
		return nil
	})
}

// check reads keys from both servers at once, and updates the suspects.
func (c *comparison) check(db int, keys [][]byte) error {
	var inB []Summary
	var errB error
	var reading sync.WaitGroup
	now := time.Now().UnixMilli()
	reading.Go(func() { inB, errB = Summaries(c.b, db+c.shift, keys, now) })
	inA, errA := Summaries(c.a, db, keys, now)
	reading.Wait()
	if err := cmp.Or(errA, errB); err != nil {
		return err
	}
	for i, key := range keys {
		if Difference(&inA[i], &inB[i], c.Tolerance) == "" {
			delete(c.suspects, string(key))
			continue
		}
		s := c.suspects[string(key)]
		changing := s != nil && (s.changing || changed(&s.a, &inA[i]) || changed(&s.b, &inB[i]))
		c.suspects[string(key)] = &suspect{a: inA[i], b: inB[i], changing: changing}
	}
	return nil
}

// changed allows for the jitter in the dates of a server that tells only remaining times.
func changed(before, now *Summary) bool {
	return (!before.foreign || !now.foreign) && Difference(before, now, time.Second) != ""
}

// settle checks the suspects again after growing pauses, and reports the remaining ones. Once
// the list of findings is full of differences, it checks them only once.
func (c *comparison) settle(db int) error {
	rest := c.Settle
	if c.Different > 0 && c.Different >= int64(c.Listed) {
		rest = 0
	}
	for pause := 20 * time.Millisecond; len(c.suspects) > 0; pause = min(2*pause, 250*time.Millisecond) {
		select {
		case <-c.ctx.Done():
			return context.Cause(c.ctx)
		case <-time.After(min(pause, rest)):
		}
		var keys [][]byte
		for key := range c.suspects {
			keys = append(keys, []byte(key))
		}
		for batch := range slices.Chunk(keys, 1000) {
			if err := c.check(db, batch); err != nil {
				return err
			}
		}
		rest -= pause
		if rest <= 0 {
			break
		}
	}
	for _, key := range slices.Sorted(maps.Keys(c.suspects)) {
		s := c.suspects[key]
		c.report(Finding{DB: db, Key: []byte(key), Text: Difference(&s.a, &s.b, c.Tolerance), Changing: s.changing})
	}
	clear(c.suspects)
	return nil
}

func (c *comparison) report(f Finding) {
	if f.Changing {
		c.Changing++
	} else {
		c.Different++
	}
	if len(c.Findings) < c.Listed {
		c.Findings = append(c.Findings, f)
	}
}

func (c *comparison) libraries() error {
	inA, err := c.a.Libraries()
	if err != nil {
		return err
	}
	inB, err := c.b.Libraries()
	if err != nil {
		return err
	}
	all := maps.Clone(inA)
	maps.Copy(all, inB)
	c.Libraries = len(all)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		switch a, b := inA[name], inB[name]; {
		case b == "":
			c.report(Finding{Library: name, Text: "only in A"})
		case a == "":
			c.report(Finding{Library: name, Text: "only in B"})
		case a != b:
			c.report(Finding{Library: name, Text: "different code"})
		}
	}
	return nil
}

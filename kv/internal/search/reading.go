package search

import (
	"cmp"
	"math"

	"diskv/internal/quoted"
	"diskv/internal/redis/acl"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/search/index"
	"diskv/kv/internal/search/query"
	"diskv/kv/internal/search/schema"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// reading is an index as one call sees it: whole, and without the keys and fields that have expired but are still in memory.
type reading struct {
	call   *command.Call
	entry  *entry
	shared *entry // of which entry may be a copy
	index  *index.Index
	source index.Source
	doc    document
	writer *index.Writer // of the call's own copy of the entry; nil while it needs none
}

func failNoIndex(c *command.Call, name []byte) {
	c.Fail("ERR " + string(command.Cut(name, maxName)) + ": no such index")
}

// read returns the reading of the index that the first argument names, or nil if the call has ended.
func read(c *command.Call) *reading {
	all := c.Env.(Reader).Indexes()
	at := all.find(c.DB.Number, string(c.Args[1]))
	if at < 0 {
		failNoIndex(c, c.Args[1])
		return nil
	}
	return newReading(c, all[at])
}

// newReading returns nil if the call must wait, has failed, or has overdrawn its budget.
// The fields that FT.ALTER is adding need [reading.whole].
func newReading(c *command.Call, e *entry) *reading { return openReading(c, e, !e.scan.done) }

// whole returns a reading that also has the fields that FT.ALTER is adding, or nil like [newReading].
func (r *reading) whole() *reading { return openReading(r.call, r.shared, true) }

// covering returns a reading with the fields of a request, or nil like [newReading].
func (r *reading) covering(req *index.Request) *reading {
	if r.entry.lacksFieldsOf(req) {
		return r.whole()
	}
	return r
}

func openReading(c *command.Call, e *entry, needsScan bool) *reading {
	r := &reading{call: c, entry: e, shared: e, doc: document{alive: c.Alive}}
	canWait := !c.Logged && c.Space != nil
	switch {
	case !needsScan:
	case e.scan.paused && (!canWait || c.Now <= c.Log): // a read first waits for a new slot, in which the scan may resume
		c.Fail(quoted.At(c.Level, quoted.Errorf(verdict.IndexPausedFormat, e.name)))
		return nil
	case !canWait:
		r.finishScan()
	default:
		c.MustRetry = true
		c.Null() // a script goes on with it, and is repeated
		return nil
	}
	r.hideExpired()
	r.index, r.source.Allowed = &r.entry.index, c.Permits(acl.Read)
	r.source.Loads = c.Settings.ValuesOnDisk != 0
	r.source.Open = func(key []byte) index.Document { return r.doc.open(r.entry, r.value(key), c.Budget) }
	if !c.Going() {
		return nil
	}
	return r
}

// finishScan completes the call's own copy of the index, which counts as its working memory.
func (r *reading) finishScan() {
	c, w := r.call, r.copy()
	e := r.entry
	if !c.Has(release.BoundedIndexes) {
		e.advance(w, c.DB, c.Budget, scanStep{work: math.MaxInt, free: math.MaxInt64})
		return
	}
	const stepBytes = 1 << 20
	for scanning(e) && c.Going() {
		before := e.index.Bytes
		e.advance(w, c.DB, c.Budget, scanStep{work: slotStep, free: stepBytes})
		c.Budget.Hold(int(e.index.Bytes - before))
	}
}

// copy gives the call an entry of its own, and returns the writer for that. A new editor owns no node, so the shared trees stay as they are.
func (r *reading) copy() *index.Writer {
	if r.writer == nil {
		r.entry, r.writer = new(*r.entry), new(index.Writer)
	}
	return r.writer
}

func (r *reading) hideExpired() {
	c := r.call
	c.DB.AscendExpired(c.Now, func(d keyspace.Deadline) bool {
		if r.entry.holds(d.Item) && !c.Alive(d.At) {
			r.source.Hidden = append(r.source.Hidden, d.Item.Key())
		}
		return c.Spend(work.Visit) && !c.MustRetry
	})
	c.DB.AscendLapsing(c.Now, func(it keyspace.Item) bool {
		switch {
		case !r.entry.holds(it) || !c.Alive(it.Expiry()) || c.Alive(it.FirstDate()):
		case !c.Exists(it):
			r.source.Hidden = append(r.source.Hidden, it.Key())
		default:
			w, slot := r.copy(), it.Changed()
			if c.Has(release.IncrementalIndexes) {
				slot = r.entry.index.LastSlot() + 1 // as after the removal of the field
			}
			w.Begin(&r.entry.index, c.Budget)
			w.Replace(it.Key(), slot, new(document).openIndexed(r.entry, it, c.Budget), r.doc.openIndexed(r.entry, it, c.Budget))
			w.End()
		}
		return c.Spend(work.Visit+work.Seek) && !c.MustRetry
	})
}

func (r *reading) item(key []byte) keyspace.Item {
	it, found := r.call.DB.Get(shard.Of(key), key)
	if !found {
		panic("search: an index has a key that its database lacks")
	}
	return it
}

// value is item with the value.
func (r *reading) value(key []byte) keyspace.Item {
	return fetched(r.call.DB, r.item(key), r.call.Budget)
}

// open returns the document of a match for the reply, which counts as an access.
func (r *reading) open(key []byte) *document {
	c, it := r.call, r.item(key)
	c.Spend(work.Key + work.Hash*len(key))
	if !c.NoTouch {
		c.Env.Access(c, it, it)
	}
	return r.doc.open(r.entry, fetched(c.DB, it, c.Budget), c.Budget)
}

// options are those that FT.SEARCH and FT.AGGREGATE share.
type options struct {
	request  index.Request
	dialect  int
	counting string // WITHCOUNT, WITHOUTCOUNT or neither
	timeout  int    // ms; 0: none
	params   map[string]string
}

func newOptions() options {
	return options{request: index.Request{Slop: -1, TanhFactor: 4}, dialect: 1, params: map[string]string{}}
}

// read consumes the arguments of an option, or refuses it.
func (o *options) read(option string, w *schema.Words) {
	switch req := &o.request; option {
	case "DIALECT":
		o.dialect = w.Int(1, 4)
	case "PARAMS":
		w.Counted(func(w *schema.Words) {
			for w.More() {
				name := w.Text()
				if _, known := o.params[name]; known {
					w.Failf("Duplicate parameter %.64q", name)
				}
				o.params[name] = w.Text()
			}
		})
	case "VERBATIM":
		req.Verbatim = true
	case "NOSTOPWORDS":
		req.NoStopWords = true
	case "LANGUAGE":
		req.Language = w.Language()
	case "INKEYS":
		req.Keys = w.List()
	case "INFIELDS":
		req.Fields = w.List()
	case "SLOP":
		req.Slop = w.Int(-1, math.MaxInt32)
	case "INORDER":
		req.InOrder = true
	case "SCORER":
		name, known := w.Option(), false
		req.Scorer, known = index.Scorers[name]
		if !known {
			w.Lacks("the SCORER " + name)
		}
	case "PAYLOAD":
		req.Payload = w.Bytes()
	case "BM25STD_TANH_FACTOR":
		req.TanhFactor = float64(w.Int(1, 10000))
	case "TIMEOUT":
		o.timeout = min(w.Count(), math.MaxInt/work.PerMilli)
	case "WITHCOUNT", "WITHOUTCOUNT":
		o.counting = option
	case "HIGHLIGHT", "SUMMARIZE", "EXPANDER", "EXPLAINSCORE", "WITHCURSOR", "FORMAT":
		w.Lacks(option)
	default:
		w.Unknown()
	}
}

// compute runs the part of a call that finds its result, and reports whether the call goes on. TIMEOUT counts work, like
// command-time-limit, because a clock would end a logged search at some members only.
func (o *options) compute(c *command.Call, part func() error) (ok bool) {
	var err error
	if c.Budget.Try(cmp.Or(o.timeout*work.PerMilli, math.MaxInt), func() { err = part() }) {
		return !failed(c, err) && c.Going()
	}
	c.Fail("ERR Timeout limit was reached: narrow the query, or raise its TIMEOUT")
	return false
}

// payForArguments pays for the parsing of a query and its options.
func payForArguments(c *command.Call) bool {
	size, params := 0, 0
	for i, arg := range c.Args {
		size += 1 + len(arg)
		if params > 0 {
			size, params = size-len(arg)+len(arg)/parseWork, params-1 // a parameter is only copied
		} else if command.Is(arg, "PARAMS") && i > 2 && i+1 < len(c.Args) {
			n, _ := resp.ParseInt(c.Args[i+1])
			params = 1 + int(min(max(n, 0), int64(len(c.Args))))
		}
	}
	return c.Spend(parseWork*size) && c.Budget.Hold(parseMemory*size)
}

// parseQuery reads the second argument of a call into the request.
func (o *options) parseQuery(c *command.Call) (ok bool) {
	q, err := query.Parse(string(c.Args[2]), o.dialect, c.Level, o.params, c.Budget)
	o.request.Query, o.request.Approximate = q, mayApproximate(c)
	o.request.Walks = c.Has(release.StreamedQueries)
	o.request.NoCount = o.counting == "WITHOUTCOUNT" || o.counting == "" && o.dialect == 4
	return !failed(c, err)
}

// beginResults appends a reply of the shape [command.Results] up to its first row.
func beginResults(c *command.Call, total, rows int) {
	c.Out = append(c.Out, "%5\r\n+attributes\r\n*0\r\n+warning\r\n*0\r\n+total_results\r\n"...)
	c.Out = resp.AppendArray(append(resp.AppendInt(c.Out, int64(total)), "+format\r\n+STRING\r\n+results\r\n"...), rows)
}

// name appends the name of an entry of a map.
func name(c *command.Call, name string) {
	if c.Room(len(name) + 32) { // also for a head or a number after it
		c.Out = resp.AppendSimple(c.Out, name)
	}
}

// endRow appends the entry that Redis has at the end of each row.
func endRow(c *command.Call) {
	name(c, "values")
	c.Array(0)
}

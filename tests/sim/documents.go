package sim

import (
	"fmt"
	"slices"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/tests/support/bag"
)

// Once all groups have the types of modules, some keys that collect markers are JSON documents, and some are
// Bloom filters. The markers are the names in a document, so the checks of a list apply to it. A filter can
// only count them, and tell whether it has seen one before.

// moduleType is the type of such a key, or none.
type moduleType int

const (
	noModule moduleType = iota
	document
	filter
)

// chooseModule gives an operation on a list the type of its key. The first operation on the key decides.
func (w *world) chooseModule(op *operation) {
	if op.module = w.moduleOf(op.key); op.module != noModule {
		op.bag = bag.List
		w.mark("document or filter")
	}
}

func (w *world) moduleOf(key string) moduleType {
	for _, earlier := range slices.Backward(w.history) {
		if earlier.key == key {
			return earlier.module
		}
	}
	if slices.ContainsFunc(w.stores, func(g *group) bool { return g.level < release.Documents }) {
		return noModule
	}
	return [...]moduleType{document, filter, document, noModule, noModule, noModule, noModule}[(hash([]byte(key))+w.seed)%7]
}

// moduleArgs is shortArgs for such a key. A document soon becomes a block, and a filter gets several layers.
func (o *operation) moduleArgs() []string {
	switch {
	case o.module == document && o.reads():
		return []string{"JSON.OBJKEYS", o.key}
	case o.module == document:
		return []string{"JSON.MERGE", o.key, "$", fmt.Sprintf(`{%q:[0.5,%q]}`, o.arg, strings.Repeat("v", 100))}
	case o.reads():
		return []string{"BF.CARD", o.key}
	}
	return []string{"BF.INSERT", o.key, "ERROR", "1e-30", "CAPACITY", "16", "ITEMS", o.arg}
}

// moduleStep is step for each operation on a filter, and for the writes of a document.
func (o *operation) moduleStep(v value) (bool, value) {
	unknown := o.ret == never
	if o.reads() {
		return unknown || o.reply == string(resp.AppendInt(nil, int64(strings.Count(v.text, ",")))), v
	}
	next := value{text: v.text + o.arg, there: true}
	if o.module == document {
		return unknown || o.reply == "+OK\r\n", next
	}
	if o.outcome == "*1\r\n#f\r\n" || o.outcome == "*1\r\n:0\r\n" {
		// The double hashing of Redis gives so small a filter false positives at any error rate. executedFirst rules out a repetition.
		return v.there && o.result() == o.outcome, v
	}
	next.text = v.text + "," // the order of the markers cannot be seen
	return unknown || o.reply == "*1\r\n#t\r\n" || o.scripted() && o.reply == "*1\r\n:1\r\n", next
}

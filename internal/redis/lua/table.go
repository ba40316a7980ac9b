package lua

import (
	"iter"
	"math"
	"math/bits"
)

// Table is a Lua table. Its layout follows Lua 5.1 exactly: the array part, the
// positions of keys and the moments of growth. So pairs() and # give the results
// that they have in Redis. Keys that are tables or functions hash by their number
// instead of their address.
type Table struct {
	array    []Value
	nodes    []node // a power of two, or none
	lastFree int    // all nodes from here on are taken
	meta     *Table
	vm       *VM
	id       uint32
	readOnly bool
	epoch    uint8 // see [VM]
}

type node struct {
	key, val Value
	next     int32 // the position after this one in the chain, plus 1
}

const maxBits = 26 // of the size of each part

// NewTable returns a table with room for an array and for other keys.
func (vm *VM) NewTable(array, other int) *Table {
	vm.allocate(tableBytes)
	vm.spend(vm.rules.table)
	t := oneSpare(&vm.spares.tables)
	t.vm = vm
	t.id = vm.nextID()
	if array > 0 || other > 0 {
		t.resize(array, other)
	}
	return t
}

// Get returns the value of a key, without metamethods.
func (t *Table) Get(key Value) Value {
	if p := t.find(key); p != nil {
		return *p
	}
	return Nil
}

// GetString returns the value of a string key.
func (t *Table) GetString(key string) Value {
	t.vm.steps(1)
	if p := t.findString(key, hashString(key)); p != nil {
		return *p
	}
	return Nil
}

// GetInt returns the value of an integer key.
func (t *Table) GetInt(key int) Value {
	if uint(key-1) < uint(len(t.array)) {
		return t.array[key-1]
	}
	if p := t.findNumber(float64(key)); p != nil {
		return *p
	}
	return Nil
}

// Set changes the value of a key, which must be neither nil nor NaN.
func (t *Table) Set(key, val Value) {
	p := t.find(key)
	if p == nil {
		p = t.insert(key)
	}
	*p = val
}

// SetString changes the value of a string key.
func (t *Table) SetString(key string, val Value) { t.Set(String(key), val) }

// SetInt changes the value of an integer key.
func (t *Table) SetInt(key int, val Value) {
	if uint(key-1) < uint(len(t.array)) {
		t.array[key-1] = val
		return
	}
	t.Set(Int(key), val)
}

// find returns the place of a key, or nil. The place may hold nil.
func (t *Table) find(key Value) *Value {
	switch r := key.ref.(type) {
	case nil:
		return nil
	case string:
		t.vm.steps(1 + min(len(r), 32)>>3)
		return t.findString(r, hashString(r))
	case number:
		if k, ok := whole(key.num); ok && uint(k-1) < uint(len(t.array)) {
			return &t.array[k-1]
		}
		return t.findNumber(key.num)
	}
	if len(t.nodes) == 0 {
		return nil
	}
	i, probes := t.position(key), 0
	for {
		n := &t.nodes[i]
		if n.key.ref == key.ref {
			t.probed(probes+1, 0)
			return &n.val
		}
		probes++
		if n.next == 0 {
			t.probed(probes, 0)
			return nil
		}
		i = int(n.next - 1)
	}
}

func (t *Table) findString(s string, hash uint32) *Value {
	if len(t.nodes) == 0 {
		return nil
	}
	i, probes := int(hash)&(len(t.nodes)-1), 0
	for {
		n := &t.nodes[i]
		probes++
		if k, ok := n.key.ref.(string); ok && k == s {
			t.probed(probes, len(s))
			return &n.val
		}
		if n.next == 0 {
			t.probed(probes, len(s))
			return nil
		}
		i = int(n.next - 1)
	}
}

func (t *Table) findNumber(k float64) *Value {
	if len(t.nodes) == 0 || math.IsNaN(k) { // the bits of NaN depend on the processor
		return nil
	}
	i, probes := t.positionOfNumber(k), 0
	for {
		n := &t.nodes[i]
		probes++
		if n.key.num == k && n.key.isNumber() {
			t.probed(probes, 0)
			return &n.val
		}
		if n.next == 0 {
			t.probed(probes, 0)
			return nil
		}
		i = int(n.next - 1)
	}
}

// probed charges a walk along a chain. A script can build long chains of long keys.
// The nodes of a large table are seldom in the processor's cache.
func (t *Table) probed(probes, length int) {
	t.vm.steps(probes * (1 + length>>6 + min(len(t.nodes)>>t.vm.rules.coldShift, t.vm.rules.maxCold)))
}

// position returns the node where a key belongs.
func (t *Table) position(key Value) int {
	switch r := key.ref.(type) {
	case string:
		return int(hashString(r)) & (len(t.nodes) - 1)
	case number:
		return t.positionOfNumber(key.num)
	case bool:
		if r {
			return 1 & (len(t.nodes) - 1)
		}
		return 0
	case *Table:
		return t.modulo(r.id << 5)
	case *Function:
		return t.modulo(r.id << 5)
	case *thread:
		return t.modulo(r.id << 5)
	}
	return 0
}

func (t *Table) positionOfNumber(k float64) int {
	if k == 0 {
		return 0
	}
	b := math.Float64bits(k)
	return t.modulo(uint32(b) + uint32(b>>32))
}

func (t *Table) modulo(h uint32) int { return int(h % (uint32(len(t.nodes)-1) | 1)) }

// hashString is Lua's hash: it reads 32 bytes at most.
func hashString(s string) uint32 {
	h := uint32(len(s))
	step := len(s)>>5 + 1
	for i := len(s); i >= step; i -= step {
		h ^= h<<5 + h>>2 + uint32(s[i-1])
	}
	return h
}

// insert adds a key that the table does not have, and returns its place.
func (t *Table) insert(key Value) *Value {
	if len(t.nodes) == 0 {
		return t.grow(key)
	}
	t.vm.steps(4)
	at := t.position(key)
	if main := &t.nodes[at]; !main.val.IsNil() {
		free := t.freeNode()
		if free < 0 {
			return t.grow(key)
		}
		if other := t.position(main.key); other != at {
			// The node holds a key of another chain, which moves.
			probes := 0
			for int(t.nodes[other].next-1) != at {
				other = int(t.nodes[other].next - 1)
				probes++
			}
			t.probed(probes, 0)
			t.nodes[other].next = int32(free + 1)
			t.nodes[free] = *main
			main.next = 0
			main.val = Nil
		} else {
			t.nodes[free].next = main.next
			main.next = int32(free + 1)
			at = free
		}
	}
	n := &t.nodes[at]
	n.key = key
	return &n.val
}

func (t *Table) freeNode() int {
	for t.lastFree > 0 {
		t.lastFree--
		if t.nodes[t.lastFree].key.IsNil() {
			return t.lastFree
		}
	}
	return -1
}

// grow makes room for one more key: more than half of the array part is used,
// all else is hashed.
func (t *Table) grow(key Value) *Value {
	t.vm.steps(8 + (len(t.array)+len(t.nodes))>>1)
	var count [maxBits + 1]int // of the integer keys in (2^(i-1), 2^i]
	integers, total := 0, 1
	add := func(k Value) {
		if k.isNumber() {
			if i, ok := whole(k.num); ok && 0 < i && i <= 1<<maxBits {
				count[bits.Len(uint(i-1))]++
				integers++
			}
		}
	}
	for i := range t.array {
		t.vm.pass(2)
		if !t.array[i].IsNil() {
			count[bits.Len(uint(i))]++
			integers++
			total++
		}
	}
	for i := range t.nodes {
		t.vm.pass(4)
		if n := &t.nodes[i]; !n.val.IsNil() {
			add(n.key)
			total++
		}
	}
	add(key)
	size, inArray, sum := 0, 0, 0
	for i, p := 0, 1; p/2 < integers; i, p = i+1, p*2 {
		if count[i] > 0 {
			sum += count[i]
			if sum > p/2 {
				size, inArray = p, sum
			}
		}
		if sum == integers {
			break
		}
	}
	t.resize(size, total-inArray)
	if p := t.find(key); p != nil {
		return p
	}
	return t.insert(key)
}

// resize gives the parts new sizes and puts all keys where they belong.
func (t *Table) resize(array, other int) {
	lost := t.array[min(array, len(t.array)):]
	kept := len(t.array) - len(lost)
	steps, bytes, size := 0, 0, 0
	if array != len(t.array) {
		steps, bytes = 3, array*valueBytes
	}
	if other > 0 {
		size = 1 << bits.Len(uint(other-1))
		steps, bytes = steps+3, bytes+size*nodeBytes
	}
	t.vm.charge(steps, bytes) // while a walk still finds all values
	if array > len(t.array) && array <= cap(t.array) {
		t.array = t.array[:array]
	} else if array != len(t.array) {
		next := takeSpares(&t.vm.spares.values, max(array, min(2*array, 4)))[:array] // a short array seldom stays so
		for at := 0; at < kept; {
			n := copy(next[at:], t.array[at:min(kept, at+pieceBytes/valueBytes)])
			t.vm.pass(n * valueBytes)
			at += n
		}
		t.array = next
	}
	old := t.nodes
	t.nodes, t.lastFree = nil, size
	if size > 0 {
		t.nodes = takeSpares(&t.vm.spares.nodes, size)
	}
	for i, v := range lost {
		if !v.IsNil() {
			t.Set(Int(kept+i+1), v)
		}
	}
	for i := len(old) - 1; i >= 0; i-- {
		t.vm.pass(4)
		if n := &old[i]; !n.val.IsNil() {
			t.Set(n.key, n.val)
		}
	}
}

// Len returns a border: a key with a value before a key without one.
func (t *Table) Len() int {
	if n := len(t.array); n > 0 && t.array[n-1].IsNil() {
		return t.border(0, n)
	} else if len(t.nodes) == 0 {
		return n
	}
	low, high := len(t.array), len(t.array)+1
	for !t.GetInt(high).IsNil() {
		low, high = high, high*2
		if high > math.MaxInt32 {
			// Only a table built for this purpose gets here.
			for low = 1; !t.GetInt(low).IsNil(); low++ {
				t.vm.steps(1)
			}
			return low - 1
		}
	}
	return t.border(low, high)
}

// border searches between low, which has a value or is 0, and high, which has none.
func (t *Table) border(low, high int) int {
	t.vm.steps(bits.Len(uint(high-low)) >> 1)
	for high-low > 1 {
		if m := int(uint(low+high) / 2); t.GetInt(m).IsNil() {
			high = m
		} else {
			low = m
		}
	}
	return low
}

// Next returns the key after the given one, nil for the first, and its value. At
// the end it returns nil. The result is false if the table never had the key.
func (t *Table) Next(key Value) (k, v Value, ok bool) {
	i := 0
	if !key.IsNil() {
		i = t.index(key)
		if i < 0 {
			return Nil, Nil, false
		}
	}
	return t.after(i)
}

// after returns the first key at or after a position.
func (t *Table) after(i int) (k, v Value, ok bool) {
	start := i
	for ; i < len(t.array); i++ {
		if !t.array[i].IsNil() {
			t.skipped(i - start)
			return Int(i + 1), t.array[i], true
		}
	}
	for j := i - len(t.array); j < len(t.nodes); j++ {
		if n := &t.nodes[j]; !n.val.IsNil() {
			t.skipped(j + len(t.array) - start)
			return n.key, n.val, true
		}
	}
	t.skipped(len(t.array) + len(t.nodes) - start)
	return Nil, Nil, true
}

func (t *Table) skipped(n int) { t.vm.steps(1 + n>>2) }

// All returns the keys and values in the order of next. The caller must add no keys
// meanwhile.
func (t *Table) All() iter.Seq2[Value, Value] {
	return func(yield func(k, v Value) bool) {
		t.vm.steps(len(t.array) + len(t.nodes))
		for i, v := range t.array {
			t.vm.pass(4)
			if !v.IsNil() && !yield(Int(i+1), v) {
				return
			}
		}
		for _, n := range t.nodes {
			t.vm.pass(4)
			if !n.val.IsNil() && !yield(n.key, n.val) {
				return
			}
		}
	}
}

// index returns the position after that of a key, or -1.
func (t *Table) index(key Value) int {
	if key.isNumber() {
		if k, ok := whole(key.num); ok && uint(k-1) < uint(len(t.array)) {
			return k
		}
	}
	if len(t.nodes) == 0 || math.IsNaN(key.num) {
		return -1
	}
	t.vm.steps(3)
	for i := t.position(key); ; {
		n := &t.nodes[i]
		t.probed(1, 0)
		if t.vm.rawEqual(n.key, key) {
			return i + 1 + len(t.array)
		}
		if n.next == 0 {
			return -1
		}
		i = int(n.next - 1)
	}
}

package lua

func (vm *VM) openTable() {
	lib := vm.Library("table")
	lib.Register("concat", tableConcat)
	lib.Register("foreach", tableForeach)
	lib.Register("foreachi", tableForeachi)
	lib.Register("getn", func(c *Call) { c.Push(Int(c.Table(1).Len())) })
	lib.Register("maxn", tableMaxn)
	lib.Register("insert", tableInsert)
	lib.Register("remove", tableRemove)
	lib.Register("setn", func(c *Call) { c.Table(1); c.Errorf("'setn' is obsolete") })
	lib.Register("sort", tableSort)
}

// writable returns the first argument, a table that the function may change.
func (c *Call) writable() *Table {
	t := c.Table(1)
	if t.readOnly {
		c.thread.throw("Attempt to modify a readonly table")
	}
	return t
}

func tableInsert(c *Call) {
	t := c.writable()
	end := t.Len() + 1
	switch c.Len() {
	case 2:
		t.SetInt(end, c.Arg(2))
	case 3:
		at := int(int32(c.Int(2)))
		end = max(end, at)
		c.Charge((end-at)>>1, 0)
		for i := end; i > at; i-- {
			c.vm.pass(4)
			t.SetInt(i, t.GetInt(i-1))
		}
		t.SetInt(at, c.Arg(3))
	default:
		c.Errorf("wrong number of arguments to 'insert'")
	}
}

func tableRemove(c *Call) {
	t := c.writable()
	end := t.Len()
	at := c.OptionalInt(2, end)
	if at < 1 || at > end {
		return
	}
	c.Push(t.GetInt(at))
	c.Charge((end-at)>>1, 0)
	for ; at < end; at++ {
		c.vm.pass(4)
		t.SetInt(at, t.GetInt(at+1))
	}
	t.SetInt(end, Nil)
}

func tableConcat(c *Call) {
	t, separator, first := c.Table(1), c.OptionalString(2, ""), c.OptionalInt(3, 1)
	last := 0
	if c.Arg(4).IsNil() {
		last = t.Len()
	} else {
		last = c.Int(4)
	}
	b := c.NewBuffer()
	for i := first; i <= last; i++ {
		v := t.GetInt(i)
		s, ok := c.vm.toText(v)
		if !ok {
			c.Errorf("invalid value (%s) at index %d in table for 'concat'", v.Kind(), i)
		}
		c.vm.steps(c.vm.rules.join)
		b.Add(s)
		if i < last {
			b.Add(separator)
		}
	}
	c.Push(b.Value())
}

func tableForeach(c *Call) {
	t, f := c.Table(1), c.Function(2)
	for key := Nil; ; {
		k, v, ok := t.Next(key)
		if !ok {
			c.Errorf("invalid key to 'next'")
		}
		if k.IsNil() {
			return
		}
		c.Charge(3, 0)
		if r := c.call(f.Value(), k, v); len(r) > 0 && !r[0].IsNil() {
			c.Push(r[0])
			return
		}
		key = k
	}
}

func tableForeachi(c *Call) {
	t, f := c.Table(1), c.Function(2)
	n := t.Len()
	for i := 1; i <= n; i++ {
		c.Charge(3, 0)
		if r := c.call(f.Value(), Int(i), t.GetInt(i)); len(r) > 0 && !r[0].IsNil() {
			c.Push(r[0])
			return
		}
	}
}

func tableMaxn(c *Call) {
	most := 0.0
	for key := range c.Table(1).All() {
		if key.isNumber() && key.num > most {
			most = key.num
		}
	}
	c.PushNumber(most)
}

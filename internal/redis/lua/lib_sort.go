package lua

// sorter sorts as the reference does, so that the order of equal elements, and the
// results of a comparison that contradicts itself, are the same as in Redis.
type sorter struct {
	c    *Call
	t    *Table
	less *Function // or nil for <
}

func tableSort(c *Call) {
	s := sorter{c: c, t: c.writable()}
	if !c.Arg(2).IsNil() {
		s.less = c.Function(2)
	}
	s.sort(1, s.t.Len())
}

func (s *sorter) before(a, b Value) bool {
	if s.less == nil {
		s.c.Charge(2, 0)
		return s.c.less(a, b, s.c.line)
	}
	s.c.Charge(1, 0)
	return s.c.Invoke(s.less.Value(), a, b).Truth()
}

func (s *sorter) swap(i, j int) {
	a, b := s.t.GetInt(i), s.t.GetInt(j)
	s.t.SetInt(i, b)
	s.t.SetInt(j, a)
}

// sort is a quicksort that recurses into the smaller part.
func (s *sorter) sort(low, high int) {
	t := s.t
	for low < high {
		if s.before(t.GetInt(high), t.GetInt(low)) {
			s.swap(low, high)
		}
		if high-low == 1 {
			return
		}
		i := int(uint(low+high) / 2)
		if s.before(t.GetInt(i), t.GetInt(low)) {
			s.swap(i, low)
		} else if s.before(t.GetInt(high), t.GetInt(i)) {
			s.swap(i, high)
		}
		if high-low == 2 {
			return
		}
		pivot := t.GetInt(i)
		s.swap(i, high-1)
		i = low
		j := high - 1
		for {
			for i++; s.before(t.GetInt(i), pivot); i++ {
				if i > high {
					s.c.Errorf("invalid order function for sorting")
				}
			}
			for j--; s.before(pivot, t.GetInt(j)); j-- {
				if j < low {
					s.c.Errorf("invalid order function for sorting")
				}
			}
			if j < i {
				break
			}
			s.swap(i, j)
		}
		s.swap(high-1, i)
		if i-low < high-i {
			j, i, low = low, i-1, i+1
		} else {
			j, i, high = i+1, high, i-1
		}
		s.sort(j, i)
	}
}

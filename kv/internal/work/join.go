package work

// Join returns the concatenation of three parts that are paid, with pauses. Unlike
// [Budget.Append] it leaves no slack, so the state may keep the result.
func (b *Budget) Join(head, middle, tail []byte) []byte {
	dst := b.allocate(len(head) + len(middle) + len(tail))
	return b.Append(b.Append(append(dst, head...), middle), tail)
}

package command

import "diskv/internal/resp"

// The store replies in RESP3. These flags of a command name its other shape in RESP2.
const (
	shapeShift = 56

	FlatPairs     = Flags(resp.FlatPairs) << shapeShift
	nestedPairs   = Flags(resp.NestedPairs) << shapeShift
	NullArrays    = Flags(resp.NullArrays) << shapeShift
	LastNullArray = Flags(resp.LastNullArray) << shapeShift
	// NullArrayWithCount is NullArrays if an argument follows the key.
	NullArrayWithCount Flags = 1 << (shapeShift - 1)
)

// Shape returns the shape of the command's reply in RESP2.
func Shape(s *Spec, args [][]byte) resp.Shape {
	if s.Flags&NullArrayWithCount != 0 && len(args) > 2 {
		return resp.NullArrays
	}
	return resp.Shape(s.Flags >> shapeShift)
}

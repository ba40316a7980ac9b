package command

// CutCondition returns the first condition of EXEC among some arguments: IFEQ or IFNE with a key and a value, or NX or XX with a key.
// It returns nil if they begin with none.
func CutCondition(args [][]byte) (condition, rest [][]byte) {
	switch {
	case len(args) >= 3 && (Is(args[0], "IFEQ") || Is(args[0], "IFNE")):
		return args[:3], args[3:]
	case len(args) >= 2 && (Is(args[0], "NX") || Is(args[0], "XX")):
		return args[:2], args[2:]
	}
	return nil, args
}

// AreConditions reports whether some arguments are nothing but conditions.
func AreConditions(args [][]byte) bool {
	for len(args) > 0 {
		condition, rest := CutCondition(args)
		if condition == nil {
			return false
		}
		args = rest
	}
	return true
}

// conditionKeys is [KeyPositions] for a command with the flag [HasConditions]. Malformed conditions have no keys.
func conditionKeys(args [][]byte, yield func(int) bool) {
	if !AreConditions(args[1:]) {
		return
	}
	for rest := args[1:]; len(rest) > 0; _, rest = CutCondition(rest) {
		if !yield(len(args) - len(rest) + 1) {
			return
		}
	}
}

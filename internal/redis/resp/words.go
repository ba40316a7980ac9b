package resp

import (
	"fmt"
	"strings"
)

// Words converts the words of a pattern. Each ? stands for the next value: bytes, a
// slice of arguments, or anything printable.
func Words(pattern string, values ...any) (args [][]byte) {
	for word := range strings.FieldsSeq(pattern) {
		if word != "?" {
			args = append(args, []byte(word))
			continue
		}
		switch v := values[0].(type) {
		case []byte:
			args = append(args, v)
		case [][]byte:
			args = append(args, v...)
		default:
			args = append(args, fmt.Append(nil, v))
		}
		values = values[1:]
	}
	return args
}

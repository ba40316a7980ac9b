package quoted

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/rangetable"
)

// formerCharacters are those that Go 1.26 knows, with which the releases before 0.5 wrote their logs.
var formerCharacters = rangetable.Assigned("15.0.0")

// formerOperand gives %q the meaning that it has in an old log: that of package fmt, which has escaped all later characters.
type formerOperand struct{ value any }

// Format implements [fmt.Formatter].
func (o formerOperand) Format(f fmt.State, verb rune) {
	text := fmt.Sprintf(fmt.FormatString(f, verb), o.value)
	if verb == 'q' {
		text = escapeLater(text)
	}
	_, _ = f.Write([]byte(text))
}

func escapeLater(text string) string {
	var b strings.Builder
	for _, r := range text {
		if unicode.Is(formerCharacters, r) {
			b.WriteRune(r)
		} else {
			b.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		}
	}
	return b.String()
}

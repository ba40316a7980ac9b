package tests

import (
	"go/ast"
	"go/token"
	"strconv"
	"strings"
	"testing"

	"diskv/internal/redis/verdict"
)

// An error with the code ERR decides something only by its words. Outside the table, somebody would improve those.
// The refusals for memory and for disks are there too, so that one file answers why a write was refused.
func TestEachRefusalHasAName(t *testing.T) {
	for dir, files := range goFiles(t) {
		if within(dir, "tests") || dir == "internal/redis/verdict" {
			continue
		}
		for name, f := range files {
			if strings.HasSuffix(name, "_test.go") {
				continue
			}
			for node := range ast.Preorder(f) {
				if literal, ok := node.(*ast.BasicLit); ok && literal.Kind == token.STRING && needsName(literal.Value) {
					t.Errorf("%s has the refusal %s: name it in internal/redis/verdict/texts.go, and give it a row in table.go", name, literal.Value)
				}
			}
		}
	}
}

func needsName(literal string) bool {
	text, _ := strconv.Unquote(literal) // it has been parsed
	text = strings.TrimPrefix(text, "-")
	switch code, words, _ := strings.Cut(text, " "); code {
	case "OOM", verdict.Misconf:
		return words != ""
	case "ERR":
		return verdict.LosesRead.Has(text)
	}
	return verdict.FailsLikeARead.Has(text)
}

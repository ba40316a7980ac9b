package compare

import (
	"slices"

	"diskv/internal/redis/indexdef"
)

// indexes compares the definitions of search indexes, and their aliases if both servers list them.
func (c *comparison) indexes() error {
	inA, err := c.a.Indexes()
	if err != nil {
		return err
	}
	inB, err := c.b.Indexes()
	if err != nil {
		return err
	}
	for i := range inB {
		inB[i].DB -= c.shift
	}
	report := func(i *indexdef.Info, text string) { c.report(Finding{Text: i.String() + ": " + text}) }
	c.Indexes = len(inA)
	for _, a := range inA {
		switch b := indexdef.Find(inB, a.DB, a.Name); {
		case b == nil:
			report(&a, "only in A")
		case a.Obstacle != "" || b.Obstacle != "": // only the name is known
		case !a.Resembles(b):
			report(&a, "different definitions; see FT.INFO")
		case !a.HidesAliases && !b.HidesAliases && !slices.Equal(a.Aliases, b.Aliases):
			report(&a, "different aliases")
		}
	}
	for _, b := range inB {
		if indexdef.Find(inA, b.DB, b.Name) == nil {
			c.Indexes++
			report(&b, "only in B")
		}
	}
	return nil
}

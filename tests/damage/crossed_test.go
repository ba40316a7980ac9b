package damage

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"diskv/tests/support/seed"
)

// crossing is a case in which one member has a newer snapshot than the two others, and a restart finds all three damaged. The others lack
// the old version of one document, so their replay stops. The first one lacks the new version of another, which only that replay can give.
type crossing struct {
	ahead         int // the role with the newer snapshot
	own, others   damageKind
	again, inside bool // the second document is edited once more after that snapshot; one transaction edits both
	indexed       bool
}

func (c crossing) String() string {
	name := fmt.Sprintf("%s-%s,others-%s", roleNames[c.ahead], c.own.name, c.others.name)
	return name + map[bool]string{true: ",again"}[c.again] + map[bool]string{true: ",inside"}[c.inside] + map[bool]string{true: ",indexed"}[c.indexed]
}

// crossings gives each pair of damages two of the 16 variants, which differ in every respect. The seed chooses them.
func crossings(seed uint64) (list []crossing) {
	draw := rand.New(rand.NewPCG(seed, 1))
	for _, own := range damages {
		for _, others := range damages {
			variant := draw.IntN(16)
			for _, bits := range []int{variant, ^variant} {
				inside := bits&4 != 0 && own.local // or one file has the only copies of both
				list = append(list, crossing{bits & 1, own, others, bits&2 != 0, inside, bits&8 != 0})
			}
		}
	}
	return list
}

func TestMembersWithOtherSnapshotsRepairEachOther(t *testing.T) {
	list := crossings(seed.Of(t))
	if !*all {
		list = []crossing{list[rand.New(rand.NewPCG(seed.Of(t), 0)).IntN(len(list))]}
	}
	for _, c := range list {
		t.Run(c.String(), func(t *testing.T) {
			t.Parallel()
			play(t, c.run)
		})
	}
}

func (c crossing) run(t *testing.T) {
	t.Helper()
	const first, second, note = 20, 60, "<new version>"
	g := startGroup(t, c.indexed)
	ahead := (g.Leader() + c.ahead) % members
	if c.inside {
		g.write("DISKV.EXEC", "", "0", "4", "HSET", keyOf(first), "note", "none", "4", "HSET", keyOf(second), "note", note)
	} else {
		g.edit(first)
		g.Save(ahead)
		g.write("HSET", keyOf(second), "note", note)
	}
	g.Save(ahead)
	if c.again {
		g.edit(second)
	}
	g.write("SET", "last", "its record has the commit index of the edits")
	g.AwaitEven()
	g.stopAll()
	for i := range members {
		damage, text := c.others, markOf(first)
		if i == ahead {
			damage, text = c.own, note
		}
		path, offset := valueFile.locate(t, g.Options[i].Dir, text)
		damage.apply(t, g.disks[i], path, offset)
	}
	g.runAll()
	g.edit(first, second)
	g.requireRecovery()
}

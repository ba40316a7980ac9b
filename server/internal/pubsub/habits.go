package pubsub

import (
	"bytes"
	"hash/maphash"
	"slices"
	"sync/atomic"

	"diskv/internal/state/audience"
)

// habits remembers how scripts build the names of their channels, such as "room:" and the first argument. The next stamp
// then has the count of that channel, and the script runs once. A wrong guess only adds a count that nobody asks for.
// Any goroutine may use it.
type habits struct {
	seed    maphash.Seed
	scripts [256]atomic.Pointer[habit]
}

// habit has the latest recipes of one script.
type habit struct {
	script  uint64 // the hash that its calls have in common
	recipes []recipe
	credit  *atomic.Int32 // the further calls that are expected to publish; nil without a recipe
}

// recipe builds the name of a channel.
type recipe struct {
	kind  audience.Kind
	parts []part
}

// part is a fixed text, or an argument of the call.
type part struct {
	text     string
	argument int // its position; 0: the part is text
}

const (
	// maxChannels of one script are remembered, each with up to two recipes.
	maxChannels, maxRecipes = 8, 16
	// Each call that has lacked a count earns creditPerMiss, up to maxCredit. So a script that always publishes
	// rarely runs twice, and one that rarely publishes rarely asks other groups in vain.
	creditPerMiss, maxCredit = 32, 1024
	// firstKey is the position of the first key or argument in the call of a script.
	firstKey = 3
	// transaction is the command for which a transaction stands in the log.
	transaction = "DISKV.EXEC"
)

// explain cuts a name at the longest argument that is a part of it. It cuts both rests in the same way, down to some depth.
func explain(name []byte, args [][]byte, depth int) []part {
	if len(name) == 0 {
		return nil
	}
	argument, start, end := 0, 0, 0
	for i := firstKey; i < len(args) && depth > 0; i++ {
		if at := bytes.LastIndex(name, args[i]); at >= 0 && len(args[i]) > end-start {
			argument, start, end = i, at, at+len(args[i])
		}
	}
	if argument == 0 {
		return []part{{text: string(name)}}
	}
	return slices.Concat(explain(name[:start], args, depth-1), []part{{argument: argument}}, explain(name[end:], args, depth-1))
}

// channel returns the name for a call, or false if the recipe does not fit it.
func (r *recipe) channel(args [][]byte) (name []byte, ok bool) {
	for _, p := range r.parts {
		switch {
		case p.argument == 0:
			name = append(name, p.text...)
		case p.argument >= len(args) || len(args[p.argument]) > audience.MaxArgument:
			return nil, false
		default:
			name = append(name, args[p.argument]...)
		}
	}
	return name, true
}

func (r *recipe) equal(other recipe) bool {
	return r.kind == other.kind && slices.Equal(r.parts, other.parts)
}

// find returns the place of a call's script, and its habit. The call has at least two arguments.
func (h *habits) find(args [][]byte) (place *atomic.Pointer[habit], found habit) {
	script := maphash.Bytes(h.seed, args[1])
	if string(args[0]) == transaction { // its first argument is any key, but those from one place in a program have the same length
		script = maphash.Comparable(h.seed, len(args))
	}
	place = &h.scripts[script%uint64(len(h.scripts))]
	if known := place.Load(); known != nil && known.script == script {
		return place, *known
	}
	return place, habit{script: script}
}

// of returns the recipes of a call's script.
func (h *habits) of(args [][]byte) []recipe {
	if len(args) < firstKey {
		return nil
	}
	_, found := h.find(args)
	return found.recipes
}

// spendCredit takes one credit of a call's script, and returns false if it has none.
func (h *habits) spendCredit(args [][]byte) bool {
	if len(args) < firstKey {
		return false
	}
	_, found := h.find(args)
	if found.credit == nil || found.credit.Load() <= 0 {
		return false
	}
	found.credit.Add(-1)
	return true
}

// learn notes the channels that the stamp of a call has lacked.
func (h *habits) learn(args [][]byte, channels []audience.Uncounted) {
	if len(args) < firstKey {
		return
	}
	place, next := h.find(args)
	next.recipes = slices.Clone(next.recipes)
	if next.credit == nil {
		next.credit = new(atomic.Int32)
	}
	next.credit.Store(min(next.credit.Load()+creditPerMiss, maxCredit))
	for _, channel := range channels[:min(len(channels), maxChannels)] {
		if len(channel.Name) > audience.MaxArgument {
			continue
		}
		for _, depth := range []int{1, 3} { // a short argument may occur in a name by chance
			if r := (recipe{channel.Kind, explain(channel.Name, args, depth)}); !slices.ContainsFunc(next.recipes, r.equal) {
				next.recipes = append(next.recipes, r)
			}
		}
	}
	next.recipes = next.recipes[max(len(next.recipes)-maxRecipes, 0):]
	place.Store(&next)
}

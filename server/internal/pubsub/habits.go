package pubsub

import (
	"bytes"
	"hash/maphash"
	"slices"

	"diskv/internal/atomicptr"
	"diskv/internal/state/audience"
)

// habits remembers how scripts build the names of their channels, such as "room:" and the first argument. The next stamp
// then has the count of that channel, and the script runs once. A wrong guess only adds a count that nobody asks for.
// Any goroutine may use it.
type habits struct {
	seed    maphash.Seed
	scripts [256]atomicptr.To[habit]
}

// habit has the latest recipes of one script.
type habit struct {
	script  uint64 // the hash of the first argument of its calls
	recipes []recipe
}

// recipe builds the name of a channel.
type recipe struct {
	kind          audience.Kind
	before, after string
	argument      int // the position of the text between them; 0: there is none
}

const (
	maxRecipes = 8 // of one script
	// firstKey is the position of the first key or argument in the call of a script.
	firstKey = 3
)

// recipeOf explains a channel by the longest argument that is a part of its name.
func recipeOf(channel audience.Uncounted, args [][]byte) recipe {
	r, longest := recipe{kind: channel.Kind, before: string(channel.Name)}, 0
	for i := firstKey; i < len(args); i++ {
		if at := bytes.LastIndex(channel.Name, args[i]); at >= 0 && len(args[i]) > longest {
			longest = len(args[i])
			r.before = string(channel.Name[:at])
			r.argument = i
			r.after = string(channel.Name[at+longest:])
		}
	}
	return r
}

// channel returns the name for a call, or false if the recipe does not fit it.
func (r *recipe) channel(args [][]byte) (name []byte, ok bool) {
	name = []byte(r.before)
	if r.argument == 0 {
		return name, true
	}
	if r.argument >= len(args) || len(args[r.argument]) > audience.MaxArgument {
		return nil, false
	}
	return append(append(name, args[r.argument]...), r.after...), true
}

// find returns the place of a call's script, and its habit. The call has at least two arguments.
func (h *habits) find(args [][]byte) (place *atomicptr.To[habit], found habit) {
	script := maphash.Bytes(h.seed, args[1])
	place = &h.scripts[script%uint64(len(h.scripts))]
	if known := atomicptr.Load(place); known != nil && known.script == script {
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

// learn notes the channels that the stamp of a call has lacked.
func (h *habits) learn(args [][]byte, channels []audience.Uncounted) {
	if len(args) < firstKey {
		return
	}
	place, next := h.find(args)
	next.recipes = slices.Clone(next.recipes)
	for _, channel := range channels[:min(len(channels), maxRecipes)] {
		if len(channel.Name) > audience.MaxArgument {
			continue
		}
		if r := recipeOf(channel, args); !slices.Contains(next.recipes, r) {
			next.recipes = append(next.recipes, r)
		}
	}
	next.recipes = next.recipes[max(len(next.recipes)-maxRecipes, 0):]
	atomicptr.Store(place, &next)
}

package acl

import (
	"slices"
	"strings"

	"diskv/internal/resp"
)

// Line returns the user's line of ACL LIST.
func (u *User) Line(known Catalog) string {
	words := append([]string{"user", u.Name}, u.loginRules()...)
	for i, s := range u.selectors {
		rules := s.keyRules("~")
		if !s.allChannels {
			rules = append(rules, "resetchannels")
		}
		text := strings.Join(slices.Concat(rules, s.channelRules(), s.summary(known)), " ")
		if i > 0 {
			text = "(" + text + ")"
		}
		words = append(words, text)
	}
	return strings.Join(words, " ")
}

// AppendReply appends the reply of ACL GETUSER, in RESP3.
func (u *User) AppendReply(dst []byte, known Catalog) []byte {
	flags := u.flags()
	dst = appendTexts(resp.AppendMap(dst, 6), "flags")
	dst = appendTexts(resp.AppendSet(dst, len(flags)), flags...)
	dst = appendTexts(resp.AppendArray(appendTexts(dst, "passwords"), len(u.hashes)), u.hashes...)
	dst = u.selectors[0].appendFields(dst, known)
	dst = resp.AppendArray(appendTexts(dst, "selectors"), len(u.selectors)-1)
	for _, s := range u.selectors[1:] {
		dst = s.appendFields(resp.AppendMap(dst, 3), known)
	}
	return dst
}

func (s *selector) appendFields(dst []byte, known Catalog) []byte {
	return appendTexts(dst, "commands", strings.Join(s.summary(known), " "),
		"keys", strings.Join(s.keyRules("~"), " "), "channels", strings.Join(s.channelRules(), " "))
}

func appendTexts(dst []byte, texts ...string) []byte {
	for _, text := range texts {
		dst = resp.AppendBulkString(dst, text)
	}
	return dst
}

// summary returns rules for the known commands that depend only on the effect of the given
// rules, as in Redis 7.0. Categories come first, and single commands correct them.
func (s *selector) summary(known Catalog) []string {
	short := selector{allCommands: s.allCommands}
	exceptions := slices.DeleteFunc(slices.Clone(known), func(c Command) bool { return s.runs(&c, nil) == s.allCommands })
	sizes := known.sizes()
	for name := bestCategory(exceptions, sizes); name != ""; name = bestCategory(exceptions, sizes) {
		short.commands = append(short.commands, commandRule{allow: !s.allCommands, name: name})
		exceptions = slices.DeleteFunc(exceptions, func(c Command) bool { return slices.Contains(c.Categories, name) })
	}
	correct := func(c *Command, word string) {
		if allow := s.runs(c, []byte(word)); allow != short.runs(c, []byte(word)) {
			short.commands = append(short.commands, commandRule{allow, c.Name, word})
		}
	}
	for _, c := range known {
		correct(&c, c.Sub)
		for _, r := range s.commands {
			if r.name == c.Name && !known.has(fullName(r.name, r.word)) {
				correct(&c, r.word)
			}
		}
	}
	return short.commandRules()
}

// sizes returns the number of commands in each category.
func (known Catalog) sizes() map[string]int {
	sizes := make(map[string]int)
	for _, c := range known {
		for _, name := range c.Categories {
			sizes[name]++
		}
	}
	return sizes
}

// bestCategory returns a category that consists mostly of exceptions, or nothing. It prefers
// few other commands, and then many exceptions.
func bestCategory(exceptions Catalog, sizes map[string]int) (best string) {
	hits := exceptions.sizes()
	rank := func(name string) []int { return []int{sizes[name] - hits[name], -hits[name]} }
	for _, name := range Categories {
		if name = "@" + name; 2*hits[name] > sizes[name] && (best == "" || slices.Compare(rank(name), rank(best)) < 0) {
			best = name
		}
	}
	return best
}

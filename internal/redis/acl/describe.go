package acl

import (
	"slices"
	"strings"

	"diskv/internal/redis/resp"
)

// Line returns the user's line of ACL LIST and of an ACL file.
func (u *User) Line() string {
	words := slices.Concat([]string{"user", u.Name}, u.flags(), u.PasswordRules())
	for i, s := range u.selectors {
		rules := s.keyRules("~")
		if !s.allChannels {
			rules = append(rules, "resetchannels")
		}
		text := strings.Join(slices.Concat(rules, s.channelRules(), s.databases.rules(), s.commandRules()), " ")
		if i > 0 {
			text = "(" + text + ")"
		}
		words = append(words, text)
	}
	return strings.Join(words, " ")
}

// AppendReply appends the reply of ACL GETUSER, in RESP3.
func (u *User) AppendReply(dst []byte) []byte {
	flags := u.flags()
	dst = appendTexts(resp.AppendMap(dst, 7), "flags")
	dst = appendTexts(resp.AppendSet(dst, len(flags)), flags...)
	dst = appendTexts(resp.AppendArray(appendTexts(dst, "passwords"), len(u.hashes)), u.hashes...)
	dst = u.selectors[0].appendFields(dst)
	dst = resp.AppendArray(appendTexts(dst, "selectors"), len(u.selectors)-1)
	for _, s := range u.selectors[1:] {
		dst = s.appendFields(resp.AppendMap(dst, 4))
	}
	return dst
}

func (s *selector) appendFields(dst []byte) []byte {
	return appendTexts(dst, "commands", strings.Join(s.commandRules(), " "),
		"keys", strings.Join(s.keyRules("~"), " "), "channels", strings.Join(s.channelRules(), " "), "databases", s.databases.String())
}

func appendTexts(dst []byte, texts ...string) []byte {
	for _, text := range texts {
		dst = resp.AppendBulkString(dst, text)
	}
	return dst
}

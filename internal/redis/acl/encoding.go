package acl

import (
	"encoding/binary"
	"slices"

	"diskv/internal/wire"
)

// The encoding of a set, all numbers little-endian:
//
//	version u64, all channels u8, count u32, and for each user by name:
//	name u32 + bytes, born u64, count u32, and for each rule: u32 + bytes
//
// The rules are those of the login, and then those of each selector after nextSelector. A revised
// category is in upper case.
const nextSelector = "("

// Append appends the encoding of the set.
func (all *Users) Append(dst []byte) []byte {
	dst = append(binary.LittleEndian.AppendUint64(dst, all.Version), 0)
	if all.AllChannels {
		dst[len(dst)-1] = 1
	}
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(all.sorted)))
	for _, u := range all.sorted {
		dst = u.append(dst)
	}
	return dst
}

// Bytes returns the size of the encoded users, or 0 before the first edit.
func (all *Users) Bytes() int64 {
	if all.Version == 0 {
		return 0
	}
	return int64(all.bytes)
}

func (u *User) append(dst []byte) []byte {
	return u.appendRules(binary.LittleEndian.AppendUint64(wire.AppendBytes(dst, []byte(u.Name)), u.Born))
}

func (u *User) appendRules(dst []byte) []byte {
	rules := u.rules()
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(rules)))
	for _, rule := range rules {
		dst = wire.AppendBytes(dst, []byte(rule))
	}
	return dst
}

// rules returns the rules of the encoding.
func (u *User) rules() []string {
	rules := u.flags()
	if u.sanitize != "" {
		rules = append(rules, u.sanitize)
	}
	rules = append(rules, u.PasswordRules()...)
	for _, s := range u.selectors {
		rules = append(append(rules, nextSelector), slices.Concat(s.keyRules("%RW~"), s.channelRules(), s.databases.rules(), s.encodedCommandRules())...)
	}
	return rules
}

// Decode is the inverse of [Users.Append]. The result has no meaning if the reader fails.
func Decode(in *wire.Reader) *Users {
	version, channels := in.Uint64(), in.Uint8()
	all := &Users{Version: version, AllChannels: channels == 1}
	for n, last := in.Count(16), ""; n > 0 && in.Err() == nil; n-- {
		u := &User{Name: string(in.Bytes(MaxName)), Born: in.Uint64()}
		if u.Name <= last || checkName(u.Name) != "" || !u.decodeRules(in) {
			in.Fail(wire.ErrBadValue)
		} else if refusal := all.put(u); refusal != "" {
			in.Fail(wire.ErrBadValue)
		}
		last = u.Name
	}
	if channels > 1 || all.defaultUser == nil {
		in.Fail(wire.ErrBadValue)
	}
	return all
}

// decodeRules reports whether the rules are exactly those that the encoder writes.
func (u *User) decodeRules(in *wire.Reader) bool {
	n := in.Count(4)
	if n > maxRules {
		return false
	}
	var selectors []selector
	u.selectors = make([]selector, 1)
	rules := make([]string, n)
	for i := range rules {
		rules[i] = string(in.Bytes(maxUserBytes))
		switch {
		case rules[i] == nextSelector:
			selectors = append(selectors, selector{})
		case selectors == nil:
			u.apply(rules[i], selector{}, grammar{})
		default:
			selectors[len(selectors)-1].applyEncoded(rules[i])
		}
	}
	u.selectors = selectors
	return selectors != nil && slices.Equal(u.rules(), rules)
}

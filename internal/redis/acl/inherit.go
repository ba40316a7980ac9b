package acl

import "slices"

// Inherit adds the users of another group that this set lacks, as far as they fit. It returns the
// same set if nothing changes, and the number of users without room.
//
// A default user that has at most a password is replaced too, because it could otherwise keep
// rights or passwords that the other group has revoked. One without a password never replaces one
// with a password.
func (all *Users) Inherit(other *Users) (_ *Users, left int) {
	next, changed := all.next(), false
	for _, theirs := range other.sorted {
		own := all.Named(theirs.Name)
		if own != nil && !own.yieldsTo(theirs) {
			continue
		}
		u, count, bytes := theirs.clone(), len(next.sorted)+1, next.bytes+theirs.bytes
		u.Born = all.Version
		if own != nil {
			u.Born, count, bytes = own.Born, count-1, bytes-own.bytes
		}
		if count <= maxUsers && bytes <= maxBytes {
			next.put(u)
			changed = true
		} else {
			left++
		}
	}
	next.AllChannels = all.AllChannels || other.AllChannels
	if !changed && next.AllChannels == all.AllChannels {
		return all, left
	}
	return next, left
}

// yieldsTo reports whether Inherit replaces a user by the one of another group.
func (u *User) yieldsTo(theirs *User) bool {
	pristine := u.Name == Default && u.on && u.Unrestricted()
	return pristine && (u.noPassword || !theirs.noPassword) && !slices.Equal(u.rules(), theirs.rules())
}

package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"

	"diskv/datadir"
	"diskv/internal/release"
	"diskv/internal/state/groupopt"
	"diskv/internal/sys/memneed"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
)

// Present has the users and the backup key of a group, as far as its history or a member's directory knows them. A restore
// keeps them, because the operator wants old data back, and no leaked password or retired key. If they are in doubt, the
// operator must choose the users.
//
// A restore reads them before it rebuilds its moment, so it never has two states in memory.
type Present struct {
	slot      paxos.Slot // 0: they are those of the moment, or unreadable
	directory string     // their source; empty for the history
	logins    kv.Logins
	key       string
	// Doubt tells why the group may have revoked a login that these users still have.
	Doubt error
}

// PresentIn returns the users and the backup key that the state of a data directory has at a slot.
func PresentIn(directory string, slot paxos.Slot, m replica.StateMachine) *Present {
	p := &Present{slot: slot, directory: directory}
	p.take(m)
	return p
}

var (
	errLacksNewest   = errors.New("the archive lacks its newest entries")
	errSingleBackups = errors.New("it ends with a snapshot, as a single backup does, and so does not know the later changes")
)

// Outdated returns an error unless the history has followed its group as a continuous archive, up to its last object.
func (h *History) Outdated() error {
	end := h.End().Slot
	logged := slices.ContainsFunc(h.Segments, func(o Object) bool { return o.Last.Slot >= end })
	headed := len(h.heads) > 0 && h.heads[0].Slot >= end
	switch {
	case h.checkNewest() != nil:
		return errLacksNewest
	case !logged && !headed:
		return errSingleBackups
	}
	return nil
}

// UnknownUsers returns the refusal of a restore that might revive a revoked login. known is the last slot with readable users.
func UnknownUsers(doubt error, known paxos.Slot) error {
	return fmt.Errorf("the restore could bring back revoked passwords, because it cannot tell the present users: %w; "+
		"restore into the old directory of a member, or choose the users at every member: --users-at %d takes those of that slot, and --old-users those of the moment", doubt, known)
}

// Present reads the users and the backup key at a slot after a moment, or for slot 0 at the end of the history. Only a
// given slot must be readable, because other members have taken their users from it. Without one, a context that
// ends for lack of memory is no error either: after a flood of keys, only the moment may fit.
func (h *History) Present(ctx context.Context, moment Target, slot paxos.Slot, progress Progress) (*Present, error) {
	if _, err := h.resolve(&moment); err != nil {
		return nil, err
	}
	p := &Present{slot: slot}
	if slot == 0 {
		p.slot = h.End().Slot
		p.Doubt = h.Outdated()
	}
	if p.slot == moment.Slot {
		p.slot = 0
		return p, nil
	}
	err := p.read(ctx, h, progress)
	runtime.GC()                                               // closes the unnamed files of that state
	if sound, ok := soundAfter(err, moment); ok && slot == 0 { // its users are newer than those of the moment
		p = &Present{slot: sound, Doubt: errLacksNewest}
		err = p.read(ctx, h, progress)
		runtime.GC()
	}
	switch {
	case err == nil:
	case slot != 0:
		return nil, fmt.Errorf("--users-at %d: %w", slot, err)
	case errors.Is(context.Cause(ctx), memneed.ErrShort):
		p = &Present{Doubt: fmt.Errorf("%w for the newest state", memneed.ErrShort)}
	case ctx.Err() != nil:
		return nil, err
	case errors.As(err, new(storeFailure)):
		return nil, usersUnread(err)
	default:
		p = &Present{Doubt: err}
	}
	return p, nil
}

// usersUnread explains a failure of the store. Going on with the users of the moment would bring revoked passwords back.
func usersUnread(failure error) error {
	return fmt.Errorf("the present users and backup key cannot be read: %w; repeat the command, or give --users-at with an earlier slot", failure)
}

func (p *Present) read(ctx context.Context, h *History, progress Progress) error {
	s, err := h.Replay(ctx, Target{Slot: p.slot}, progress)
	if err != nil {
		return err
	}
	p.take(s.Machine)
	return nil
}

func (p *Present) take(m replica.StateMachine) {
	p.key, _ = m.(replica.Configured).GroupOptions().Get(groupopt.BackupKey)
	if store, ok := m.(datadir.Store); ok {
		p.logins = store.Logins()
	}
}

// Kept tells what a restore has taken from a [Present].
type Kept struct {
	// Slot selects the same users and key at another member.
	Slot paxos.Slot `json:"slot"`
	// Directory is set if they come from the old data there, and not from the history.
	Directory string `json:"directory,omitempty"`
	// Changes are the users that differ between the moment and Slot.
	Changes []kv.UserChange `json:"changes,omitempty"`
	// OldUsers means that the state has the users of its moment in spite of later changes, or that those are unknown.
	OldUsers bool `json:"old_users,omitempty"`
	// KeyChanged means that Key replaces another backup key. It is empty without encryption.
	KeyChanged bool   `json:"key_changed,omitempty"`
	Key        string `json:"backup_public_key,omitempty"`
}

// Keep gives the state the present backup key and, unless oldUsers is set, the present users. It refuses doubtful users.
func (s *State) Keep(p *Present, oldUsers bool) (Kept, error) {
	k := Kept{Slot: cmp.Or(p.slot, s.Header.Slot), Directory: p.directory, Key: s.backupKey()}
	if k.Slot < s.Header.Slot && p.directory == "" {
		return k, fmt.Errorf("--users-at %d is before the restored slot %d: give the slot that the restore of the first member has printed", p.slot, s.Header.Slot)
	}
	if store, ok := s.Machine.(datadir.Store); ok {
		if err := k.keepUsers(store, p, oldUsers); err != nil {
			return k, err
		}
	}
	if p.slot == 0 {
		return k, nil
	}
	if p.key != k.Key && s.Header.Level >= release.EncryptedBackups { // else Install adds a note
		edit := groupopt.Edit{Cause: groupopt.Operator, Option: groupopt.BackupKey, Value: p.key}
		s.options().Apply(nil, edit.Append(nil))
		k.Key = p.key
		k.KeyChanged = true
	}
	s.edited = k.KeyChanged || len(k.Changes) > 0 && !k.OldUsers
	return k, nil
}

func (k *Kept) keepUsers(store datadir.Store, p *Present, oldUsers bool) error {
	present := store.Logins()
	if p.slot != 0 {
		present = p.logins
	}
	k.Changes = present.ChangesSince(store.Logins())
	inDoubt := p.Doubt != nil && present.Edited()
	switch {
	case oldUsers:
		k.OldUsers = len(k.Changes) > 0 || inDoubt
		return nil
	case inDoubt:
		return UnknownUsers(p.Doubt, k.Slot)
	}
	if err := store.AdoptLogins(present); err != nil {
		return fmt.Errorf("the restore cannot keep the present users: %w; give --old-users, and revoke the old passwords again before clients connect", err)
	}
	return nil
}

func (s *State) options() *groupopt.Stored { return s.Machine.(replica.Configured).GroupOptions() }

func (s *State) backupKey() string {
	key, _ := s.options().Get(groupopt.BackupKey)
	return key
}

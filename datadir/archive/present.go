package archive

import (
	"context"
	"errors"
	"fmt"
	"runtime"

	"diskv/datadir"
	"diskv/internal/release"
	"diskv/internal/state/groupopt"
	"diskv/internal/sys/memneed"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
)

// Present has the users and the backup key of a group, as far as its history knows them. A restore keeps them, because
// the operator wants old data back, and no leaked password or retired key.
//
// A restore reads them before it rebuilds its moment, so it never has two states in memory.
type Present struct {
	slot       paxos.Slot // 0: they are those of the moment, or unreadable
	logins     kv.Logins
	key        string
	unreadable error
	incomplete bool // the group went on after the end of the history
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
		p.incomplete = h.checkNewest() != nil
	}
	if p.slot == moment.Slot {
		p.slot = 0
		return p, nil
	}
	err := p.read(ctx, h, progress)
	runtime.GC()                                               // closes the unnamed files of that state
	if sound, ok := soundAfter(err, moment); ok && slot == 0 { // its users are newer than those of the moment
		p = &Present{slot: sound, incomplete: true}
		err = p.read(ctx, h, progress)
		runtime.GC()
	}
	switch {
	case err == nil:
	case slot != 0:
		return nil, fmt.Errorf("--users-at %d: %w", slot, err)
	case errors.Is(context.Cause(ctx), memneed.ErrShort):
		p = &Present{unreadable: fmt.Errorf("%w for the newest state: restore with more free memory, or give --users-at with a slot before the data grew", memneed.ErrShort)}
	case ctx.Err() != nil:
		return nil, err
	case errors.As(err, new(storeFailure)):
		return nil, usersUnread(err)
	default:
		p = &Present{unreadable: err}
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
	p.key = s.backupKey()
	if store, ok := s.Machine.(datadir.Store); ok {
		p.logins = store.Logins()
	}
	return nil
}

const lacksNewest = "the archive lacks its newest entries, so it may not know the last changes of users and passwords: check ACL LIST"

// Kept tells what a restore has taken from a [Present].
type Kept struct {
	// Slot selects the same users and key at another member.
	Slot paxos.Slot `json:"slot"`
	// Changes are the users that differ between the moment and Slot.
	Changes []kv.UserChange `json:"changes,omitempty"`
	// OldUsers means that the state has the users of its moment in spite of later changes, or that those are unknown.
	OldUsers bool `json:"old_users,omitempty"`
	// KeyChanged means that Key replaces another backup key. It is empty without encryption.
	KeyChanged bool     `json:"key_changed,omitempty"`
	Key        string   `json:"backup_public_key,omitempty"`
	Warnings   []string `json:"warnings,omitempty"`
}

// Keep gives the state the present backup key and, unless oldUsers is set, the present users.
func (s *State) Keep(p *Present, oldUsers bool) (Kept, error) {
	k := Kept{Slot: s.Header.Slot, Key: s.backupKey()}
	if p.incomplete {
		k.Warnings = append(k.Warnings, lacksNewest)
	}
	if p.unreadable != nil {
		k.revive(p.unreadable)
	}
	if p.slot == 0 {
		return k, nil
	}
	if p.slot < s.Header.Slot {
		return k, fmt.Errorf("--users-at %d is before the restored slot %d: give the slot that the restore of the first member has printed", p.slot, s.Header.Slot)
	}
	k.Slot = p.slot
	if store, ok := s.Machine.(datadir.Store); ok {
		k.keepUsers(store, p.logins, oldUsers)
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

func (k *Kept) keepUsers(store datadir.Store, present kv.Logins, oldUsers bool) {
	k.Changes = present.ChangesSince(store.Logins())
	if oldUsers {
		k.OldUsers = len(k.Changes) > 0
		return
	}
	if err := store.AdoptLogins(present); err != nil {
		k.revive(err)
	}
}

func (k *Kept) revive(cause error) {
	k.OldUsers = true
	k.Warnings = append(k.Warnings, revival(cause))
}

func revival(cause error) string {
	return "the restore brings back the users and passwords of its moment, also leaked ones, so check ACL LIST before clients connect; it cannot keep the present ones: " + cause.Error()
}

func (s *State) options() *groupopt.Stored { return s.Machine.(replica.Configured).GroupOptions() }

func (s *State) backupKey() string {
	key, _ := s.options().Get(groupopt.BackupKey)
	return key
}

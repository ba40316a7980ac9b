package migrate

import (
	"context"
	"crypto/rand"
	"fmt"

	"diskv/internal/redis/acl"
)

// replicaUser is the user as which the old primary follows the group. Redis shows its masterauth in its config file and in
// CONFIG GET, so it never gets the operator's login. The user exists from a switch until the way back, or the end of the move.
const replicaUser = "diskv-migrate"

// grantLogin creates or repairs that user, and notes its password. A group that asks the operator for no login needs none.
func (m *Move) grantLogin(ctx context.Context) error {
	n := &m.group.notes
	if n.ReplicaPassword == "" && (m.Login.User != "" || m.Login.Password != "") {
		n.ReplicaPassword = rand.Text()
	}
	if n.ReplicaPassword == "" {
		return nil
	}
	_, err := m.group.ask(ctx, "ACL", "SETUSER", replicaUser, "reset", "on", "#"+acl.Hash(n.ReplicaPassword), "+psync", "+replconf", "+ping")
	if err != nil {
		return fmt.Errorf("create the user %s for the old primary: %w; repeat the command as a user with +acl", replicaUser, err)
	}
	return nil
}

// revokeLogin deletes that user, if the move has created it.
func (m *Move) revokeLogin(ctx context.Context) error {
	n := &m.group.notes
	if n.ReplicaPassword == "" {
		return nil
	}
	if _, err := m.group.ask(ctx, "ACL", "DELUSER", replicaUser); err != nil {
		return fmt.Errorf("delete the user %s of the old primary: %w; repeat the command as a user with +acl", replicaUser, err)
	}
	n.ReplicaPassword = ""
	return nil
}

// replicaLogin returns the masteruser and the masterauth of the old primary.
func (n *notes) replicaLogin() (user, password string) {
	if n.ReplicaPassword == "" {
		return "", ""
	}
	return replicaUser, n.ReplicaPassword
}

// hasOtherLogin reports whether a replica logs in as another user, such as the operator after a switch by release 0.7.
func hasOtherLogin(replica *server) (bool, error) {
	settings, err := replica.settings("masteruser", "masterauth")
	return settings["masterauth"] != "" && settings["masteruser"] != replicaUser, err
}

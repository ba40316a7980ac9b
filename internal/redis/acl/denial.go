package acl

// Reason is the missing permission. A higher one is closer to success.
type Reason uint8

// The reasons.
const (
	Allowed Reason = iota
	NoDatabase
	NoCommand
	NoKey
	NoChannel
	NoLogin
)

// String returns the word of ACL LOG.
func (r Reason) String() string {
	return [...]string{"", "database", "command", "key", "channel", "auth"}[r]
}

// Denial is the result of a check. The zero value allows the request.
type Denial struct {
	Reason Reason
	// Dated selects the errors of feature level 0.1, which has the words of Redis 7.0.
	Dated  bool
	Object string // the name of the command, key or channel, or the number of the database
	User   *User  // nil if it was deleted
}

// Explain returns the reason in full, as ACL DRYRUN shows it.
func (d Denial) Explain() string {
	lacks := "This user has no permissions to "
	if d.User != nil {
		lacks = "User " + d.User.Name + " has no permissions to "
	}
	switch d.Reason {
	case NoCommand:
		return lacks + "run the '" + d.Object + "' command"
	case NoDatabase:
		return lacks + "access database " + d.Object
	}
	return lacks + "access the '" + d.Object + "' " + d.Reason.String()
}

// brief returns the reason without the names of keys and channels.
func (d Denial) brief() string {
	switch d.Reason {
	case NoCommand:
		return d.Explain()
	case NoDatabase:
		return "No permissions to access database"
	}
	return "No permissions to access a " + d.Reason.String()
}

// Reply returns the error for a denied command of a client.
func (d Denial) Reply() string {
	switch {
	case !d.Dated:
		return "NOPERM " + d.brief()
	case d.Reason == NoCommand:
		return "NOPERM this user has no permissions to run the '" + d.Object + "' command"
	}
	return "NOPERM this user has no permissions to access one of the " + d.Reason.String() + "s used as arguments"
}

// InTransaction returns the error for a command that was allowed when MULTI queued it.
func (d Denial) InTransaction() string {
	return "NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. " +
		"This command is no longer allowed for the following reason: no permission" + [...]string{
		NoCommand: " to execute the command or subcommand",
		NoKey:     " to touch the specified keys",
		NoChannel: " to access one of the channels used as arguments",
	}[d.Reason]
}

// InScript returns the error for a denied command of a script.
func (d Denial) InScript() string {
	if !d.Dated {
		return "ERR ACL failure in script: " + d.brief()
	}
	return "ERR The user executing the script can't " + [...]string{
		NoCommand: "run this command or subcommand",
		NoKey:     "access at least one of the keys mentioned in the command arguments",
		NoChannel: "publish to the channel mentioned in the command",
	}[d.Reason]
}

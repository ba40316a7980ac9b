package command

// MigrateOptions are the arguments of MIGRATE after its timeout.
type MigrateOptions struct {
	Copy, Replace bool
	Login         [][]byte // the arguments of AUTH at the target
	Secrets       []int    // the positions of arguments that nobody may see

	firstKey, lastKey int
}

// ParseMigrate parses the options among the arguments of MIGRATE. Secrets is valid even with
// a refusal.
func ParseMigrate(args [][]byte) (o MigrateOptions, refusal string) {
	const keyAt, optionsAt = 3, 6
	o.firstKey, o.lastKey = keyAt, min(keyAt, len(args)-1)
	for i := optionsAt; i < len(args); i++ {
		switch arg := args[i]; {
		case Is(arg, "COPY"):
			o.Copy = true
		case Is(arg, "REPLACE"):
			o.Replace = true
		case Is(arg, "AUTH") && i+1 < len(args):
			o.Login, o.Secrets = args[i+1:i+2], append(o.Secrets, i+1)
			i++
		case Is(arg, "AUTH2") && i+2 < len(args):
			o.Login, o.Secrets = args[i+1:i+3], append(o.Secrets, i+1, i+2)
			i += 2
		case Is(arg, "KEYS") && len(args[keyAt]) == 0:
			o.firstKey, o.lastKey = i+1, len(args)-1
			return o, refusal
		case refusal != "":
			o.Secrets = append(o.Secrets, i) // it may follow a misspelled AUTH
		case Is(arg, "KEYS"):
			o.lastKey = 0
			refusal = "ERR When using MIGRATE KEYS option, the key argument must be set to the empty string"
		default:
			refusal = ErrSyntax
		}
	}
	return o, refusal
}

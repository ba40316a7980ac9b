package request

import (
	"diskv/kv/internal/command"
)

// MaxFirstArgs is the largest number of arguments at feature level 0.1.
const MaxFirstArgs = command.MaxArgs

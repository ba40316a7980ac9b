package command

import "fmt"

// WrongArguments returns the error for a wrong number of arguments.
func WrongArguments(name string) string {
	return fmt.Sprintf("ERR wrong number of arguments for '%s' command", name)
}

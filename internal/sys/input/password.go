package input

import (
	"regexp"
	"strings"
)

var (
	// login reaches to the last @, because people do not escape their passwords.
	login          = regexp.MustCompile(`(?s)^(\W*[\w+]+://)?.*@`)
	passwordOption = regexp.MustCompile(`(?is)(password|pass|pwd|auth)=.*`)
	// anyURL needs only one slash, because a URL that was taken for a path has lost the other.
	anyURL      = regexp.MustCompile(`[\w+]+:/[^\s"]+`)
	urlPassword = regexp.MustCompile(`(://?[^/:@]*:).+@`)
)

// WithoutPasswords returns a whole message without the passwords of its URLs. It covers a URL at any setting, such as the name of a file.
func WithoutPasswords(message string) string {
	return anyURL.ReplaceAllStringFunc(message, withoutPassword)
}

func withoutPassword(url string) string {
	if passwordOption.MatchString(url) {
		return WithoutLogin(url)
	}
	return urlPassword.ReplaceAllString(url, "${1}xxxxx@")
}

// WithoutLogin returns a refused value for a message. It hides the login of a URL, and the password of a connection string.
func WithoutLogin(value string) string {
	option := passwordOption.FindStringSubmatchIndex(value)
	if option == nil {
		return login.ReplaceAllString(value, "${1}xxxxx@")
	}
	if strings.Contains(value[option[0]:], "@") { // either password may contain the sign of the other
		return "xxxxx"
	}
	return WithoutLogin(value[:option[0]]) + value[option[2]:option[3]] + "=xxxxx"
}

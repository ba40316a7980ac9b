package input

import (
	"regexp"
	"strconv"
	"strings"
)

var (
	// login reaches to the last @, because people do not escape their passwords.
	login          = regexp.MustCompile(`(?s)^(\W*[\w+]+://)?.*@`)
	passwordOption = regexp.MustCompile(`(?is)(pas\w*|pwd|auth)=.*`)
	word           = regexp.MustCompile(`[^\s"]+`)
	// scheme needs only one slash, because a URL that was taken for a path has lost the other.
	scheme = regexp.MustCompile(`[\w+]+(:/+|//)`)
	// redisScheme may lack its colon too.
	redisScheme = regexp.MustCompile(`(?i)\b(redis|valkey|diskv)s?(\+sentinel)?/+`)
	// loginWithoutAt has no port behind its first colon.
	loginWithoutAt = regexp.MustCompile(`(?is)^\W*(?:redis|valkey)[\w+]*://[^/:\[@]*(:\d*[^\d/?,;&@"][^@]*)$`)
	userName       = regexp.MustCompile(`^[^/:@]*:`)
	hostAndPort    = regexp.MustCompile(`^([\w.-]+|\[.*\]):\d`)
)

// WithoutPasswords returns a whole message without the passwords of its URLs, also of mistyped ones. It covers a URL at any
// setting, such as the name of a file. typed has the program's arguments, in which a password may have spaces and quotes.
func WithoutPasswords(message string, typed ...string) string {
	for _, value := range typed {
		if from, to := findPassword(value, true); from < to {
			quoted := strconv.Quote(value[from : to+1])
			message = strings.NewReplacer(value[from:to+1], "xxxxx@", quoted[1:len(quoted)-1], "xxxxx@").Replace(message)
		} else if m := loginWithoutAt.FindStringSubmatch(value); m != nil {
			message = strings.ReplaceAll(message, value, strings.TrimSuffix(value, m[1])+":xxxxx")
		}
	}
	return word.ReplaceAllStringFunc(message, withoutPassword)
}

func withoutPassword(text string) string {
	if at := scheme.FindStringIndex(text); at != nil && passwordOption.MatchString(text) {
		return text[:at[0]] + WithoutLogin(text[at[0]:])
	}
	if from, to := findPassword(text, false); from < to {
		return text[:from] + "xxxxx" + text[to:]
	}
	return text
}

// findPassword returns the bounds of what may be a password before the last @. They are equal without one. Keys, paths and
// ACL rules have that sign too, so a text needs a second sign of a URL: a scheme, a port, or a colon in an argument.
func findPassword(text string, isArgument bool) (from, to int) {
	to = strings.LastIndexByte(text, '@')
	if to < 0 || passwordOption.MatchString(text[:to]) && isArgument && scheme.MatchString(text) {
		return 0, 0 // the options of a URL are hidden as a whole
	}
	head := text[:to]
	hasPort := hostAndPort.MatchString(text[to+1:])
	if at := scheme.FindStringIndex(head); at != nil && !strings.Contains(head[:at[0]], ":") {
		from = at[1]
		if strings.HasSuffix(head[:from], "s3://") && strings.Contains(head[from:], "/") && !userName.MatchString(head[from:]) {
			return 0, 0 // the @ is in the prefix of a bucket
		}
	} else if at := redisScheme.FindStringIndex(head); at != nil && at[0] == 0 {
		from = at[1]
	} else if !hasPort && (!isArgument || !strings.Contains(head, ":")) {
		return 0, 0
	}
	return from + len(userName.FindString(head[from:])), to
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

package relay

import (
	"bytes"
	"iter"
	"slices"
	"strconv"

	"diskv/internal/redis/resp"
)

// Acknowledge is the option of [Begin] and [Revoke] that frees the held replies of some operations. Like [Refund] there, it takes their
// receipts as one argument:
//
//	session:number session:number ...
const Acknowledge = "ACK"

// Renew is the option like [Acknowledge] that keeps held replies from giving way to others.
const Renew = "RENEW"

// MaxReceipts is the largest number of receipts in one command. They fit into an argument of a client without a login.
const MaxReceipts = 200

// MaxHeldReply is the size of the largest reply that the group holds for an operation.
const MaxHeldReply = 32 << 20

// TakesReceipts reports whether an option is followed by receipts.
func TakesReceipts(option []byte) bool {
	return string(option) == Acknowledge || string(option) == Renew || string(option) == Refund
}

// KeepsData reports whether a command that counts as a write changes no data with these arguments. An operand
// that looks like an option which writes, such as a member named STORE, counts as that option.
func KeepsData(args [][]byte) bool {
	is := func(word string) bool { return isWord(args[0], word) }
	has := func(option string) bool {
		return slices.ContainsFunc(args[min(2, len(args)):], func(arg []byte) bool { return isWord(arg, option) })
	}
	switch {
	case is("publish"), is("spublish"):
		return true
	case is("sort"), is("georadius"), is("georadiusbymember"):
		return !has("store") && !has("storedist")
	case is("bitfield"):
		return !has("set") && !has("incrby")
	case is("getex"):
		return len(args) == 2
	}
	return false
}

// isWord reports whether an argument is a word of lower-case ASCII letters, in any case.
func isWord(arg []byte, word string) bool {
	return slices.EqualFunc(arg, []byte(word), func(c, letter byte) bool { return c|('a'-'A') == letter })
}

// AppendReceipt adds an operation to a list of receipts.
func AppendReceipt(list, session []byte, seq uint64) []byte {
	if len(list) > 0 {
		list = append(list, ' ')
	}
	list = append(list, session...)
	return strconv.AppendUint(append(list, ':'), seq, 10)
}

// Receipts yields the session and the number of each receipt. It ends at a malformed one, or after [MaxReceipts].
func Receipts(list []byte) iter.Seq2[[]byte, uint64] {
	return func(yield func([]byte, uint64) bool) {
		rest := list
		for range MaxReceipts {
			var receipt []byte
			receipt, rest, _ = bytes.Cut(rest, []byte(" "))
			session, number, _ := bytes.Cut(receipt, []byte(":"))
			seq, _ := resp.ParseInt(number)
			if seq <= 0 || !yield(session, uint64(seq)) {
				return
			}
		}
	}
}

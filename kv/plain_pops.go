package kv

import (
	"diskv/internal/redis/resp"
	"diskv/kv/internal/command"
	"diskv/kv/internal/session"
)

// A proxy that cannot fetch the reply to a pop, as after a change of the password, has its elements put back (revoke.go). The reply to
// LPOP does not name its key, and a receipt must not, because it needs no login. So the session keeps that key.

// effectOfPlainPop describes a proxy's command that pops without blocking. It is the zero value if nothing can return.
func effectOfPlainPop(refund command.Refund, cmd *Command, reply []byte) session.Effect {
	if !hasElements(reply) {
		return session.Effect{}
	}
	from := refund(cmd.Args)
	effect := session.Effect{Kind: kindOfPop(from), DB: cmd.DB}
	if from.KeyInReply {
		return effect
	}
	if key := cmd.Args[1]; len(key) > 0 && len(key) <= session.MaxPopKey {
		effect.Key = string(key)
		return effect
	}
	return session.Effect{}
}

// kindOfPop returns the form in which a session keeps the source of a pop.
func kindOfPop(from command.Source) session.Kind {
	switch {
	case from.Type == TypeSet:
		return session.PoppedFromSet
	case from.Type == TypeZSet:
		return session.PoppedMember
	case from.AtTail:
		return session.PoppedLast
	}
	return session.PoppedFirst
}

// hasElements reports whether the reply to a pop is an element, or a collection of some.
func hasElements(reply []byte) bool {
	if len(reply) == 0 {
		return false
	}
	kind := resp.Kind(reply[0])
	return kind == resp.KindBulk || (kind == resp.KindArray || kind == resp.KindSet) && reply[1] != '0'
}

// refundOfPop returns the command that puts back the elements of a pop, or nil if its reply has none.
func refundOfPop(from session.Effect, popped resp.Value) (args [][]byte) {
	if from.Key != "" {
		elements := popped.Elems
		if popped.Kind == resp.KindBulk {
			elements = []resp.Value{popped}
		}
		if from.Kind == session.PoppedFromSet {
			return appendBackward([][]byte{[]byte("SADD"), []byte(from.Key)}, elements)
		}
		popped = resp.Value{Elems: append([]resp.Value{{Str: []byte(from.Key)}}, elements...)}
	}
	wait := Wait{wants: waitKind{kind: TypeList}, atLast: from.Kind == session.PoppedLast}
	if from.Kind == session.PoppedMember {
		wait.wants.kind = TypeZSet
	}
	return wait.Refund(popped)
}

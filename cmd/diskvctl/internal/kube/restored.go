package kube

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
)

// A volume refuses a second restore of the same moment with the same label, but can tell only after the replay, when the
// members have stopped. So the StatefulSet remembers the last restores, and the check refuses such a one.
//
// The jobs of a restore outlive an interrupted command. So a restore counts from its beginning, until start finds no trace of it.

const (
	restoresAnnotation = "diskv/restores"
	keptRestores       = 20
	// unfinished follows the name of the last restore, while nobody knows its result.
	unfinished = "?"
)

// restoreName identifies a restore in the annotation.
func restoreName(to *restored, label string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %q", to.moment(), label))
	return fmt.Sprintf("%x", sum[:6])
}

// pastRestores returns the names of the restores, and apart from these that of an unfinished one.
func (s *statefulSet) pastRestores() (names []string, attempt string) {
	text, open := strings.CutSuffix(s.Metadata.Annotations[restoresAnnotation], unfinished)
	names = strings.Fields(text)
	if !open || len(names) == 0 {
		return names, ""
	}
	return names[:len(names)-1], names[len(names)-1]
}

// checkLabel returns an error if the volumes may have had this restore before. A stopped group has nothing to lose by
// another try of an unfinished one.
func (r *Release) checkLabel(ctx context.Context, to *restored, label string) error {
	set, err := r.statefulSet(ctx)
	if err != nil {
		return err
	}
	name := restoreName(to, label)
	past, attempt := set.pastRestores()
	if slices.Contains(past, name) || name == attempt && set.Spec.Replicas > 0 {
		return fmt.Errorf("nothing was changed, because %s has already been restored with this label: to restore it again, give a new --label", to.moment())
	}
	return nil
}

// noteRestore adds a restore. Its mark is unfinished or empty.
func (r *Release) noteRestore(ctx context.Context, name, mark string) error {
	set, err := r.statefulSet(ctx)
	if err != nil {
		return err
	}
	past, attempt := set.pastRestores()
	if attempt != "" && attempt != name {
		past = append(past, attempt)
	}
	return r.keepRestores(ctx, append(past, name+mark))
}

// settleAttempt keeps an unfinished restore if the volumes have got it, and else frees its label. A failure is no reason to keep the group down.
func (r *Release) settleAttempt(ctx context.Context, used bool) {
	set, err := r.statefulSet(ctx)
	if err != nil {
		return
	}
	past, attempt := set.pastRestores()
	if attempt == "" {
		return
	}
	if used {
		past = append(past, attempt)
	}
	_ = r.keepRestores(ctx, past) // otherwise the label stays taken
}

func (r *Release) keepRestores(ctx context.Context, names []string) error {
	kept := strings.Join(names[max(len(names)-keptRestores, 0):], " ")
	return r.API.patch(ctx, statefulSets, r.Name, object{"metadata": object{"annotations": object{restoresAnnotation: kept}}})
}

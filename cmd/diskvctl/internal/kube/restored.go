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

const (
	restoresAnnotation = "diskv/restores"
	attemptAnnotation  = "diskv/restore-attempt"
	keptRestores       = 20
)

// restoreName identifies a restore in the annotation.
func restoreName(to *restored, label string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %q", to.moment(), label))
	return fmt.Sprintf("%x", sum[:6])
}

func (r *Release) pastRestores(ctx context.Context) ([]string, error) {
	set, err := r.statefulSet(ctx)
	if err != nil {
		return nil, err
	}
	return strings.Fields(set.Metadata.Annotations[restoresAnnotation]), nil
}

// checkLabel returns an error if the volumes have had this restore before.
func (r *Release) checkLabel(ctx context.Context, to *restored, label string) error {
	past, err := r.pastRestores(ctx)
	if slices.Contains(past, restoreName(to, label)) {
		return fmt.Errorf("nothing was changed, because %s has already been restored with this label: to restore it again, give a new --label", to.moment())
	}
	return err
}

// noteAttempt names the restore that is about to begin. Its jobs outlive an interrupted command, and start may then complete it.
func (r *Release) noteAttempt(ctx context.Context, to *restored, label string) error {
	return r.annotate(ctx, object{attemptAnnotation: restoreName(to, label)})
}

// noteRestore adds a restore to those that the volumes have had. A failure is no reason to keep the group down.
func (r *Release) noteRestore(ctx context.Context, name string) {
	past, err := r.pastRestores(ctx)
	if err == nil {
		past = append(past, name)
		kept := strings.Join(past[max(len(past)-keptRestores, 0):], " ")
		err = r.annotate(ctx, object{restoresAnnotation: kept, attemptAnnotation: nil})
	}
	if err != nil {
		r.Printf("warning: the check of a later restore will not know that this label is used: %v\n", err)
	}
}

func (r *Release) annotate(ctx context.Context, annotations object) error {
	return r.API.patch(ctx, statefulSets, r.Name, object{"metadata": object{"annotations": annotations}})
}

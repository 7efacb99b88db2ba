package checkpoint

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"
)

// A client that keeps its own position has no checkpoint. So that the next process can prepare for
// such clients too, a process saves its subscribed subjects when it stops. They are the header of a
// message without records.

const (
	subjectsHeader = "Statuswire-Subjects"
	// subjectsPerMessage keeps the header below JetStream's limit of 64 KiB.
	subjectsPerMessage = 250
)

// SaveSubjects stores subjects for this node's next process.
func (k *Keeper) SaveSubjects(ctx context.Context, subjects []string) error {
	for some := range slices.Chunk(subjects, subjectsPerMessage) {
		m := nats.NewMsg(subjectRoot + k.node)
		m.Header.Set(subjectsHeader, strings.Join(some, " "))
		if _, err := k.publish(ctx, m); err != nil {
			return fmt.Errorf("checkpoint: save subjects: %w", err)
		}
	}
	return nil
}

// TakeSavedSubjects returns the subjects that Start has loaded, once. There may be duplicates.
func (k *Keeper) TakeSavedSubjects() (subjects []string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	subjects = k.savedSubjects
	k.savedSubjects = nil
	return subjects
}

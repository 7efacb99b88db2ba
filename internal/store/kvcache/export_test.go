package kvcache

import (
	"time"

	"github.com/statuswire/statuswire/internal/cluster/fence"
)

// StandStill has the bucket find out that the process has not run for a while.
func (b *Bucket[T]) SimulateStall() { b.stalls.Reset(time.Now().Add(-fence.StallThreshold)) }

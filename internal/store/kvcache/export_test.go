package kvcache

import (
	"time"

	"github.com/statuswire/statuswire/internal/cluster/fence"
)

// SimulateStall makes the bucket detect a process stall.
func (b *Bucket[T]) SimulateStall() { b.stalls.Reset(time.Now().Add(-fence.StallThreshold)) }

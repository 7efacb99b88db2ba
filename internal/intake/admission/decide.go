package admission

// Decision is what happens to a message.
type Decision int

const (
	// Pass sends the message on to the stream.
	Pass Decision = iota
	// Wait keeps it: in the entrance while Starting, and otherwise in the backlog.
	Wait
	// Drop discards it without a reply. That is the last resort, when memory is used up.
	Drop
	// RejectStarting and the other rejections tell the publisher of a request to retry.
	RejectStarting
	// RejectStopping does so with "no responders", which SDKs retry by themselves.
	RejectStopping
	// RejectStalled is for a request that may be meant for a conversation that was deleted since.
	RejectStalled
	// RejectPaused names the cause of the pause.
	RejectPaused
	// RejectOverloaded is for a request that finds the backlog full.
	RejectOverloaded
)

// Facts describe a message and the node at its arrival.
type Facts struct {
	State  State
	Limits Limits

	// IsRequest means that the message has a reply subject. While Starting, it must also be a valid one.
	IsRequest bool
	// IsStatus is false for a run request, and for a message with an invalid subject.
	IsStatus bool
	// IsBehind means that the backlog has messages of the same conversation.
	IsBehind bool
	// IsLight means that it is no status, or its sender sends little. It is read only if Competes.
	IsLight bool
	// IsAfterStall means that it may have waited in its socket while the process was stalled. Its
	// conversation may have been deleted meanwhile, and the id given to somebody else.
	IsAfterStall bool

	// HasOtherNodes means that a retry can reach a node that has started. It is read only while Starting.
	HasOtherNodes bool
	// IsStopping means that the node has begun to stop.
	IsStopping bool
	// IsCongested means that the backlog has messages, or the window is closed.
	IsCongested bool
	// IsOpenForLight means that the window has space for a light message.
	IsOpenForLight bool
	// WaitingBytes are in the entrance while Starting, and otherwise in the backlog.
	WaitingBytes int
	// WorkerBytes would be in the workers' queues, with this message.
	WorkerBytes int64
}

// Decide applies the table in the package comment.
func Decide(f *Facts) Decision {
	switch {
	case f.State == Starting:
		return f.whileStarting()
	case f.overflowsWorkers():
		return Drop
	case f.isTurnedAway():
		return RejectStopping
	case f.IsAfterStall:
		return f.afterStall()
	case f.State.IsPaused():
		return f.whilePaused()
	default:
		return f.whileOpen()
	}
}

func (f *Facts) whileStarting() Decision {
	if f.IsRequest && f.HasOtherNodes {
		return RejectStarting
	}
	return f.waitUpTo(f.Limits.Droppable, RejectStarting)
}

func (f *Facts) afterStall() Decision {
	switch {
	case f.IsRequest:
		return RejectStalled
	case f.WaitingBytes <= f.Limits.Droppable:
		return Wait
	default:
		return Drop
	}
}

func (f *Facts) whilePaused() Decision {
	switch {
	case f.IsRequest && !f.IsBehind: // if it cannot be stored, its publisher is told
		return Pass
	case f.IsRequest && f.State == Outage:
		return RejectPaused
	default:
		return f.waitUpTo(f.backlogLimit(), RejectPaused)
	}
}

func (f *Facts) whileOpen() Decision {
	switch {
	case !f.IsCongested:
		return Pass
	case !f.IsBehind && !f.IsStatus:
		return Pass
	case !f.IsBehind && f.IsLight && f.IsOpenForLight:
		return Pass
	case f.IsLight:
		return f.waitUpTo(f.Limits.Light, RejectOverloaded)
	default:
		return f.waitUpTo(f.backlogLimit(), RejectOverloaded)
	}
}

// waitUpTo lets a message wait while there is space. Otherwise a request gets the rejection.
func (f *Facts) waitUpTo(limit int, rejection Decision) Decision {
	switch {
	case f.WaitingBytes <= limit:
		return Wait
	case f.IsRequest:
		return rejection
	default:
		return Drop
	}
}

func (f *Facts) backlogLimit() int {
	if f.IsRequest {
		return f.Limits.Retryable
	}
	return f.Limits.Droppable
}

func (f *Facts) overflowsWorkers() bool { return f.WorkerBytes > int64(f.Limits.Droppable) }

func (f *Facts) isTurnedAway() bool { return f.IsStopping && f.IsRequest }

// reachesOpenRows reports whether the rows of the state Open decide.
func (f *Facts) reachesOpenRows() bool {
	return f.State == Open && !f.overflowsWorkers() && !f.isTurnedAway() && !f.IsAfterStall
}

// TrustsStream reports whether the message would be lost if the stream has failed unnoticed. The
// caller then checks the stream, and updates State before it calls Decide.
func (f *Facts) TrustsStream() bool { return f.reachesOpenRows() && !f.IsRequest }

// Competes reports whether the message competes with others for the window. The caller then counts it
// against its sender, and sets IsLight before it calls Decide.
func (f *Facts) Competes() bool { return f.reachesOpenRows() && f.IsCongested }

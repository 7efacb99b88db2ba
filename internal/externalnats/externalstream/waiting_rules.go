package externalstream

import "time"

// giveUpAfter is how long a conversation must have failed alone before it is given up for the others.
const giveUpAfter = 10 * time.Second

// waitingEvent is an occasion to decide about a waiting conversation.
type waitingEvent string

const (
	messageArrived    waitingEvent = "message arrived"    // it is in the next batch
	messageDeferred   waitingEvent = "message deferred"   // its batch was applied without it
	ackDue            waitingEvent = "ack due"            // the bookmark has passed the message
	lookupEnded       waitingEvent = "lookup ended"       // also before each further part of the range
	rangeFetched      waitingEvent = "range fetched"      // or its next part
	consumerCongested waitingEvent = "consumer congested" // withheld acknowledgements will soon stop all deliveries
	tooManyWaiting    waitingEvent = "too many waiting"   // maxWaiting conversations wait, which stops the stream
)

// waitingFacts is what decideWaiting knows about a waiting conversation.
type waitingFacts struct {
	isGivenUp     bool
	startsWithGap bool
	// failedAloneFor is how long its lookups had failed, at the last one, while the directory answered for others.
	failedAloneFor time.Duration

	// Each of these belongs to one event.
	isDirect        bool // messageArrived: see message.isDirect
	canFetch        bool // messageDeferred: see remote.canFetch
	isInRange       bool // ackDue: the message is still to be applied
	ackDeletes      bool // ackDue: their stream keeps only what is not acknowledged
	hasLookupFailed bool // lookupEnded: or their stream cannot be fetched from
	hasFirstMessage bool // rangeFetched: the range's first message was found
}

// waitingDecision says what happens to a waiting conversation, or to one of its messages.
type waitingDecision string

// These lose nothing.
const (
	skipMessage  waitingDecision = "skip message" // it has taken the direct way
	deferMessage waitingDecision = "defer message"
	extendRange  waitingDecision = "extend range"
	withholdAck  waitingDecision = "withhold ack"
	sendAck      waitingDecision = "send ack"
	fetchRange   waitingDecision = "fetch range"
	applyRange   waitingDecision = "apply range"
	keepWaiting  waitingDecision = "keep waiting"
)

// These lose messages.
const (
	rejectMessage waitingDecision = "reject message"
	// leaveGap rejects the message, and records the run that depends on it.
	leaveGap waitingDecision = "leave gap"
	// giveUp rejects the messages whose acknowledgements were withheld.
	giveUp waitingDecision = "give up"
	// forget fails the open runs, and drops the range.
	forget waitingDecision = "forget"
)

// These follow a loss. They fail runs, which could otherwise complete with a part of their text missing.
const (
	skipGap        waitingDecision = "skip gap"         // fails the gap's run
	endWithLoss    waitingDecision = "end with loss"    // fails the open runs, and ends the wait
	applyAfterLoss waitingDecision = "apply after loss" // fails the open runs, and applies what is left
)

// decideWaiting says what happens to a waiting conversation. The package comment has its table.
func decideWaiting(event waitingEvent, f waitingFacts) waitingDecision {
	// While the whole directory fails, a loss would help nobody, because the others cannot go on either.
	isHopeless := f.failedAloneFor >= giveUpAfter

	switch {
	case event == messageArrived && f.isDirect:
		return skipMessage
	case event == messageArrived && f.isGivenUp:
		return rejectMessage
	case event == messageArrived: // it must not overtake those that wait
		return deferMessage

	case event == messageDeferred && f.canFetch:
		return extendRange
	case event == messageDeferred:
		return leaveGap

	case event == ackDue && f.ackDeletes && f.isInRange && !f.isGivenUp:
		return withholdAck
	case event == ackDue:
		return sendAck

	case event == lookupEnded && f.hasLookupFailed:
		return keepWaiting
	case event == lookupEnded && f.isGivenUp:
		return endWithLoss
	case event == lookupEnded && f.startsWithGap:
		return skipGap
	case event == lookupEnded:
		return fetchRange

	case event == rangeFetched && f.hasFirstMessage:
		return applyRange
	case event == rangeFetched: // their stream's limits have removed it
		return applyAfterLoss

	case event == consumerCongested && isHopeless:
		return giveUp
	case event == tooManyWaiting && isHopeless:
		return forget
	default:
		return keepWaiting
	}
}

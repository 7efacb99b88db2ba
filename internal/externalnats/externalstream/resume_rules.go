package externalstream

// resumeFacts is what decideResume knows when a session begins. A sequence is the stream's, and a delivery
// is the consumer's own count.
type resumeFacts struct {
	isNew       bool // no bookmark was stored, or it is unreadable
	isRestored  bool // a restore has just replaced this server's data
	isReplaying bool // an earlier session has not finished its replay; false for a new bookmark

	bookmarkSeq      uint64
	bookmarkDelivery uint64 // 0 if it is unknown

	acknowledgedSeq      uint64
	acknowledgedDelivery uint64
	hasDelivered         bool // the consumer has ever delivered a message
	hasChosenStart       bool // an operator has made the consumer skip messages

	// These take requests, so the caller sets them only when a decision needs them.
	hasReadHeaders  bool // bookmarkSeq is then the newest position in STATUS, or 0
	hasSearched     bool
	hasFoundMessage bool // with Statuswire's prefix, after bookmarkSeq and up to acknowledgedSeq
}

// resumeDecision says where to continue, or which fact is missing.
type resumeDecision string

const (
	// needsHeaders asks the caller to move the bookmark to the newest position in STATUS.
	needsHeaders resumeDecision = "needs headers"
	// needsSearch asks the caller to look for a message between the bookmark and the consumer.
	needsSearch resumeDecision = "needs search"

	// continueAtBookmark leaves the bookmark, so that whatever the consumer repeats is skipped.
	continueAtBookmark resumeDecision = "continue at bookmark"
	// skipToConsumer moves the bookmark forward. The messages in between are never read.
	skipToConsumer resumeDecision = "skip to consumer"
	// replayFromBookmark fetches what the consumer has delivered after the bookmark.
	replayFromBookmark resumeDecision = "replay from bookmark"
	// replayFromHeaders is replayFromBookmark, but first moves the bookmark past what STATUS has.
	replayFromHeaders resumeDecision = "replay from headers"
	// finishReplay fetches the rest of an interrupted replay.
	finishReplay resumeDecision = "finish replay"
)

// decideResume says where to continue. The package comment has its table.
func decideResume(f resumeFacts) resumeDecision {
	// Release 0.7 has no bookmark. Its position is in the consumer, unless that is ahead or was replaced.
	dependsOnHeaders := f.isNew && (f.isRestored || !f.hasDelivered)
	// Without any position, a replay would apply all that the stream still has.
	hasPosition := !f.isNew || f.bookmarkSeq > 0
	// With replicas, the consumer's position also moves past other subjects.
	hasOnlySkipped := f.bookmarkDelivery > 0 && f.bookmarkDelivery == f.acknowledgedDelivery

	switch {
	case dependsOnHeaders && !f.hasReadHeaders:
		return needsHeaders
	case f.isRestored && hasPosition:
		return replayFromBookmark
	case f.isReplaying:
		return finishReplay
	case f.acknowledgedSeq <= f.bookmarkSeq:
		return continueAtBookmark

	// From here on, the consumer is ahead. Skipping loses whatever this server's data lacks.
	case f.isNew:
		return skipToConsumer
	case hasOnlySkipped:
		return skipToConsumer
	case f.hasChosenStart:
		return skipToConsumer
	case !f.hasSearched:
		return needsSearch
	case !f.hasFoundMessage:
		return skipToConsumer
	default: // the data directory is a copy, or its bookmark is outdated
		return replayFromHeaders
	}
}

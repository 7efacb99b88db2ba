// Package externalstream stores the statuses, and executes the run requests, that services have published
// into a stream of another NATS system (ADR 0050). Package externalnats gives it the connection, on the
// node that holds the lease.
//
//	their stream ─▶ consumer ─▶ batch ─▶ 1. statuses ─▶ intake ─▶ STATUS
//	      ▲         in order             2. run requests
//	      │                              3. bookmark ─▶ RUNS
//	      └───────────────────────────── 4. acknowledgement
//
// A batch is the messages that take these four steps together. A burst is those of its statuses that go
// to the intake in one call. The bookmark is the position up to which this server's data reflects the
// stream.
//
// A batch without a bookmark is applied again. Its statuses are then recognized by a header in STATUS. Its
// requests are repeated, which is harmless because each is the last message of its conversation.
//
// Two kinds of message are fetched by their sequences instead: those that a restore has undone, and those
// of a conversation for which the directory had failed. A pure function decides about each kind. In both
// tables, the first row that matches applies.
//
// # Where to continue
//
// When reading begins, the bookmark and the consumer can disagree. decideResume has the rules, and
// resume.go carries them out. To replay is to fetch what the consumer will not deliver again. After a
// decision that needs a fact, the caller gets that fact and asks again. A bookmark for another prefix or
// stream counts as one at the beginning, rather than as none.
//
//	    condition                                            decision
//	 1  no bookmark, headers not read, and the data is       needsHeaders
//	    restored or the consumer has never delivered
//	 2  restored, with a bookmark or a position in a header  replayFromBookmark
//	 3  a replay was interrupted                             finishReplay
//	 4  the consumer is not ahead of the bookmark            continueAtBookmark
//	 5  no bookmark                                          skipToConsumer
//	 6  no delivery was acknowledged after the bookmark's    skipToConsumer
//	 7  an operator has chosen where the consumer starts     skipToConsumer
//	 8  the messages in between were not searched            needsSearch
//	 9  the search has found none with Statuswire's prefix   skipToConsumer
//	10  otherwise                                            replayFromHeaders
//
// A skip is permanent and is not logged, so each needs a reason. Row 6 passes only other subjects, and
// row 7 is the operator's wish. Messages can be lost in these cases:
//
//   - Row 5 trusts the consumer, because nothing else tells what was applied. That is right after an
//     upgrade from release 0.7. With an empty data directory, or a backup that has neither a bookmark nor
//     a header, the acknowledged messages are not read again.
//   - Row 9 also applies if their stream has discarded the messages, or this user may not fetch any. An
//     old copy of the data directory then stays without them.
//   - A replay (rows 2, 3 and 10) finds only what their stream still has. The reader warns if it may have
//     discarded some.
//
// # What happens to a waiting conversation
//
// A conversation waits from a failed lookup in the directory until it has caught up. The others go on, so
// the bookmark passes its messages and records them as its deferred range. Their stream has the only copy.
// A gap is a message in the range that is too large to be fetched through a leaf node. decideWaiting has
// the rules, and deferred.go carries them out.
//
//	    event              condition                                 decision
//	 1  messageArrived     it was also sent directly                 skipMessage
//	 2                     the conversation is given up              rejectMessage
//	 3                     otherwise                                 deferMessage
//	 4  messageDeferred    it can be fetched later                   extendRange
//	 5                     otherwise                                 leaveGap
//	 6  ackDue             that would delete a message in the range  withholdAck
//	                       of a conversation that is not given up
//	 7                     otherwise                                 sendAck
//	 8  lookupEnded        it has failed                             keepWaiting
//	 9                     the conversation is given up              endWithLoss
//	10                     the range starts with a gap               skipGap
//	11                     otherwise                                 fetchRange
//	12  rangeFetched       its first message was found               applyRange
//	13                     otherwise                                 applyAfterLoss
//	14  consumerCongested  it has failed alone for giveUpAfter       giveUp
//	15  tooManyWaiting     it has failed alone for giveUpAfter       forget
//	16  either of these    otherwise                                 keepWaiting
//
// A skipped message that is too large to be fetched also leaves a gap (row 5), but loses nothing.
//
// Messages are lost in four ways. The reader logs a loss, and fails the runs that could complete in spite
// of it:
//
//   - A message cannot be fetched later (row 5). Its run may not have started yet, so it fails only when
//     the earlier messages are applied (row 10).
//   - Their stream's limits remove messages while they wait (row 13). Only the loss of the range's first
//     message is noticed. That suffices for limits that remove the oldest, but a limit per subject can
//     remove a later one unnoticed.
//   - Withheld acknowledgements fill the consumer's limit (row 14). The conversation with the most is given
//     up first. Its later messages are rejected too (row 2), until a lookup succeeds (row 9).
//   - The bookmark is full (row 15). The conversations whose last message is oldest are forgotten first.
//
// The last two sacrifice one conversation for the others. So it must have failed alone, which means while
// the directory answered for others. While the whole directory fails, the whole stream waits (row 16).
package externalstream

package externalstream

import (
	"testing"
	"time"
)

// The number in a name is the row of the table in the package comment.
func TestWhatHappensToWaitingConversation(t *testing.T) {
	const long = 10 * time.Second
	ofOtherEvents := waitingFacts{
		startsWithGap:   true,
		isDirect:        true,
		canFetch:        true,
		isInRange:       true,
		ackDeletes:      true,
		hasLookupFailed: true,
		hasFirstMessage: true,
	}
	for name, tt := range map[string]struct {
		event waitingEvent
		facts waitingFacts
		want  waitingDecision
	}{
		"1 direct":              {messageArrived, waitingFacts{isDirect: true}, skipMessage},
		"1 direct and given up": {messageArrived, waitingFacts{isDirect: true, isGivenUp: true}, skipMessage},
		"2 given up":            {messageArrived, waitingFacts{isGivenUp: true}, rejectMessage},
		"3 ordinary message":    {messageArrived, waitingFacts{}, deferMessage},

		"4 small enough": {messageDeferred, waitingFacts{canFetch: true}, extendRange},
		"5 too large":    {messageDeferred, waitingFacts{}, leaveGap},

		"6 work queue":       {ackDue, waitingFacts{ackDeletes: true, isInRange: true}, withholdAck},
		"7 limits retention": {ackDue, waitingFacts{isInRange: true}, sendAck},
		"7 already applied":  {ackDue, waitingFacts{ackDeletes: true}, sendAck},
		"7 given up":         {ackDue, waitingFacts{ackDeletes: true, isInRange: true, isGivenUp: true}, sendAck},

		"8 failed":              {lookupEnded, waitingFacts{hasLookupFailed: true}, keepWaiting},
		"8 failed for long":     {lookupEnded, waitingFacts{hasLookupFailed: true, failedAloneFor: long}, keepWaiting},
		"8 failed and given up": {lookupEnded, waitingFacts{hasLookupFailed: true, isGivenUp: true}, keepWaiting},
		"8 failed before a gap": {lookupEnded, waitingFacts{hasLookupFailed: true, startsWithGap: true}, keepWaiting},
		"9 given up":            {lookupEnded, waitingFacts{isGivenUp: true}, endWithLoss},
		"9 given up with a gap": {lookupEnded, waitingFacts{isGivenUp: true, startsWithGap: true}, endWithLoss},
		"10 gap":                {lookupEnded, waitingFacts{startsWithGap: true}, skipGap},
		"11 succeeded":          {lookupEnded, waitingFacts{}, fetchRange},

		"12 complete":              {rangeFetched, waitingFacts{hasFirstMessage: true}, applyRange},
		"12 facts of other events": {rangeFetched, ofOtherEvents, applyRange},
		"13 first is missing":      {rangeFetched, waitingFacts{}, applyAfterLoss},

		"14 congested":                 {consumerCongested, waitingFacts{failedAloneFor: long}, giveUp},
		"14 congested for longer":      {consumerCongested, waitingFacts{failedAloneFor: time.Hour}, giveUp},
		"15 too many":                  {tooManyWaiting, waitingFacts{failedAloneFor: long}, forget},
		"15 too many and given up":     {tooManyWaiting, waitingFacts{failedAloneFor: long, isGivenUp: true}, forget},
		"16 congested, failed briefly": {consumerCongested, waitingFacts{failedAloneFor: long - 1}, keepWaiting},
		"16 too many, directory down":  {tooManyWaiting, waitingFacts{}, keepWaiting},
		"16 facts of other events":     {consumerCongested, ofOtherEvents, keepWaiting},
	} {
		if got := decideWaiting(tt.event, tt.facts); got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}

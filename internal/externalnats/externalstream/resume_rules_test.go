package externalstream

import "testing"

// The number in a name is the row of the table in the package comment.
func TestWhereToContinue(t *testing.T) {
	for name, tt := range map[string]struct {
		facts resumeFacts
		want  resumeDecision
	}{
		"1 first start":              {resumeFacts{isNew: true}, needsHeaders},
		"1 new consumer that skips":  {resumeFacts{isNew: true, acknowledgedSeq: 9, hasChosenStart: true}, needsHeaders},
		"1 restored backup of 0.7":   {resumeFacts{isNew: true, isRestored: true, hasDelivered: true, acknowledgedSeq: 9}, needsHeaders},
		"1 headers precede a replay": {resumeFacts{isNew: true, isRestored: true, bookmarkSeq: 5}, needsHeaders},

		"2 backup of 0.7 with headers":     {resumeFacts{isNew: true, isRestored: true, hasReadHeaders: true, bookmarkSeq: 1, acknowledgedSeq: 9}, replayFromBookmark},
		"2 restored":                       {resumeFacts{isRestored: true, bookmarkSeq: 5, acknowledgedSeq: 9}, replayFromBookmark},
		"2 restored to before any message": {resumeFacts{isRestored: true, acknowledgedSeq: 9}, replayFromBookmark},
		"2 restored, consumer behind":      {resumeFacts{isRestored: true, bookmarkSeq: 5}, replayFromBookmark},
		"2 backup taken during a replay":   {resumeFacts{isRestored: true, isReplaying: true, bookmarkSeq: 5, acknowledgedSeq: 9}, replayFromBookmark},
		"2 restored, chosen start":         {resumeFacts{isRestored: true, bookmarkSeq: 5, acknowledgedSeq: 9, hasChosenStart: true}, replayFromBookmark},
		"2 restored, same delivery":        {resumeFacts{isRestored: true, bookmarkSeq: 5, acknowledgedSeq: 9, bookmarkDelivery: 3, acknowledgedDelivery: 3}, replayFromBookmark},

		"3 interrupted replay":      {resumeFacts{isReplaying: true, bookmarkSeq: 5, acknowledgedSeq: 9}, finishReplay},
		"3 replay, consumer behind": {resumeFacts{isReplaying: true, bookmarkSeq: 5}, finishReplay},
		"3 replay, chosen start":    {resumeFacts{isReplaying: true, bookmarkSeq: 5, acknowledgedSeq: 9, hasChosenStart: true}, finishReplay},
		"3 replay, same delivery":   {resumeFacts{isReplaying: true, bookmarkSeq: 5, acknowledgedSeq: 9, bookmarkDelivery: 3, acknowledgedDelivery: 3}, finishReplay},

		"4 ordinary restart":        {resumeFacts{bookmarkSeq: 5, acknowledgedSeq: 5, bookmarkDelivery: 3, acknowledgedDelivery: 3, hasDelivered: true}, continueAtBookmark},
		"4 deleted consumer":        {resumeFacts{bookmarkSeq: 5}, continueAtBookmark},
		"4 chosen start is earlier": {resumeFacts{bookmarkSeq: 5, acknowledgedSeq: 2, hasChosenStart: true}, continueAtBookmark},
		"4 headers of 0.7":          {resumeFacts{isNew: true, hasReadHeaders: true, bookmarkSeq: 5}, continueAtBookmark},

		"5 upgrade from 0.7":              {resumeFacts{isNew: true, hasDelivered: true, acknowledgedSeq: 9}, skipToConsumer},
		"5 backup of 0.7 without headers": {resumeFacts{isNew: true, isRestored: true, hasReadHeaders: true, acknowledgedSeq: 9}, skipToConsumer},
		"6 past other subjects":           {resumeFacts{bookmarkSeq: 5, acknowledgedSeq: 9, bookmarkDelivery: 1, acknowledgedDelivery: 1}, skipToConsumer},
		"7 chosen start":                  {resumeFacts{bookmarkSeq: 5, acknowledgedSeq: 9, hasChosenStart: true}, skipToConsumer},

		"8 ahead by one":     {resumeFacts{bookmarkSeq: 5, acknowledgedSeq: 6, bookmarkDelivery: 3, acknowledgedDelivery: 4}, needsSearch},
		"8 fewer deliveries": {resumeFacts{bookmarkSeq: 5, acknowledgedSeq: 9, bookmarkDelivery: 3, acknowledgedDelivery: 2}, needsSearch},
		"8 unknown delivery": {resumeFacts{bookmarkSeq: 5, acknowledgedSeq: 9}, needsSearch},

		"9 nothing in between":     {resumeFacts{bookmarkSeq: 5, acknowledgedSeq: 9, hasSearched: true}, skipToConsumer},
		"10 copied data directory": {resumeFacts{bookmarkSeq: 5, acknowledgedSeq: 9, hasSearched: true, hasFoundMessage: true}, replayFromHeaders},
	} {
		if got := decideResume(tt.facts); got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}

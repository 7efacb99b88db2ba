package admission

import (
	"iter"
	"math"
	"slices"
	"testing"
)

var limits = Limits{Retryable: 700, Droppable: 1400, Light: 1600, NearlyFull: 875}

// row is a row of the table in the package comment.
type row struct {
	number   int
	matches  bool
	decision Decision
}

// firstRow returns the first row that matches.
func firstRow(f Facts) row {
	starting := f.State == Starting
	paused := f.State == Outage || f.State == Recovering || f.State == CheckingDeletions
	request := f.IsRequest
	hasSpace := f.WaitingBytes <= 700 || (!request && f.WaitingBytes <= 1400)
	hasSpaceForLight := f.IsLight && f.WaitingBytes <= 1600
	table := []row{
		{1, starting && request && f.HasOtherNodes, RejectStarting},
		{2, starting && f.WaitingBytes <= 1400, Wait},
		{3, starting && request, RejectStarting},
		{4, starting, Drop},
		{5, f.WorkerBytes > 1400, Drop},
		{6, request && f.IsStopping, RejectStopping},
		{7, request && f.IsAfterStall, RejectStalled},
		{8, f.IsAfterStall && hasSpace, Wait},
		{9, f.IsAfterStall, Drop},
		{10, paused && request && !f.IsBehind, Pass},
		{11, f.State == Outage && request, RejectPaused},
		{12, paused && hasSpace, Wait},
		{13, paused && request, RejectPaused},
		{14, paused, Drop},
		{15, !f.IsCongested, Pass},
		{16, !f.IsBehind && !f.IsStatus, Pass},
		{17, !f.IsBehind && f.IsLight && f.IsOpenForLight, Pass},
		{18, hasSpace || hasSpaceForLight, Wait},
		{19, request, RejectOverloaded},
		{20, true, Drop},
	}
	return table[slices.IndexFunc(table, func(r row) bool { return r.matches })]
}

// allFacts yields every combination, with byte counts on both sides of each limit.
func allFacts(yield func(Facts) bool) {
	for _, state := range []State{Starting, Open, Outage, Recovering, CheckingDeletions} {
		for _, waiting := range []int{0, 700, 701, 1400, 1401, 1600, 1601} {
			for _, workers := range []int64{1400, 1401} {
				for f := range withAllFlags(Facts{State: state, Limits: limits, WaitingBytes: waiting, WorkerBytes: workers}) {
					if !yield(f) {
						return
					}
				}
			}
		}
	}
}

func withAllFlags(f Facts) iter.Seq[Facts] {
	flags := []*bool{
		&f.IsRequest, &f.IsStatus, &f.IsBehind, &f.IsLight, &f.IsAfterStall,
		&f.HasOtherNodes, &f.IsStopping, &f.IsCongested, &f.IsOpenForLight,
	}
	return func(yield func(Facts) bool) {
		for bits := range 1 << len(flags) {
			for i, flag := range flags {
				*flag = bits>>i&1 == 1
			}
			if !yield(f) {
				return
			}
		}
	}
}

func TestDecideFollowsEveryRow(t *testing.T) {
	t.Parallel()
	reached := map[int]bool{}
	for f := range allFacts {
		want := firstRow(f)
		reached[want.number] = true
		if got := Decide(&f); got != want.decision {
			t.Fatalf("row %d: the decision is %d, want %d, for %+v", want.number, got, want.decision, f)
		}
	}
	if len(reached) != 20 {
		t.Errorf("only these rows can apply: %v", reached)
	}
}

func TestStreamAndSenderMatterOnlyWhileOpen(t *testing.T) {
	t.Parallel()
	for f := range allFacts {
		number := firstRow(f).number
		if want := number >= 15 && !f.IsRequest; f.TrustsStream() != want {
			t.Fatalf("row %d: TrustsStream is not %v for %+v", number, want, f)
		}
		if want := number >= 16; f.Competes() != want {
			t.Fatalf("row %d: Competes is not %v for %+v", number, want, f)
		}
	}
}

func TestLimitsFollowFromOneSetting(t *testing.T) {
	t.Parallel()
	if got := NewLimits(700); got != limits {
		t.Errorf("the limits are %+v, want %+v", got, limits)
	}
	if got := NewLimits(math.MaxInt); got.Retryable != math.MaxInt/4 || got.Light < got.Droppable {
		t.Errorf("the largest limits overflow: %+v", got)
	}
}

//go:build !race

// The race detector adds allocations.

package state_test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestCrowdedRequestIsNotDecoded(t *testing.T) {
	const size = 1<<20 - 100
	zeros, fields := testkit.JSONList("0", size), testkit.JSONFields(size)
	for body, want := range map[string]*status.Error{
		fields: status.ErrBadRequest,
		`{"op":"start","run":"r","controllers":` + zeros + `}`:                                                         status.ErrBadRequest,
		`{"op":"start","run":"r","Controllers":` + testkit.JSONList("null", size) + `}`:                                status.ErrBadRequest,
		`{"op":"ask","run":"r","approvers":` + testkit.JSONList(`"a"`, size) + `}`:                                     status.ErrBadRequest,
		`{"op":"ask","run":"r","options":` + testkit.JSONList("{}", size) + `}`:                                        status.ErrBadRequest,
		`{"op":"end","run":"r","state":"completed","result":` + zeros + `}`:                                            status.ErrBadRequest,
		`{"op":"end","run":"r","state":"failed","error":` + zeros + `}`:                                                nil,
		`{"op":"end","run":"r","state":"failed","error":` + fields + `}`:                                               nil,
		`{"op":"end","run":"r","state":"failed","error":` + testkit.JSONList(testkit.JSONList("{}", 1000), size) + `}`: nil,
	} {
		data := []byte(body)
		var got *status.Error
		allocated := testkit.AllocatedBy(func() { _, got = state.ParseRequest(data, state.RoleService, false) })
		if (got == nil) != (want == nil) || got != nil && !got.Is(want) || allocated > 12*size {
			t.Errorf("%.60s: %v after allocating %d bytes, want %v", body, got, allocated, want)
		}
	}
}

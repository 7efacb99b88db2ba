package state_test

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// The event of any valid request must be a valid status.
func FuzzRequest(f *testing.F) {
	for _, seed := range []string{
		`{"op":"ask","run":"r","question":"q","text":"Go?","options":["a"],"metadata":{"a":[1]},"timeout":"2s"}`,
		"\ufeff" + `{"op":"end","run":"r","state":"failed","error":"\ud83d","result":null}`,
		`{"op":"get","run":"r","wait":"9999999999999999999"}`, `{"op":"list","limit":-1}`, `{"OP":"get"}`, `[]`,
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		request, statusErr := state.ParseRequest(body, state.RoleService, false)
		if statusErr != nil || request.Op != "ask" && request.Op != "end" || request.Attempt > 1 {
			return
		}
		rec := state.Record{Run: status.Run{ID: request.Run, Conversation: "c", State: status.RunRunning, Rev: 1}}
		out, err := state.Decide(rec, state.Request{RunRequest: request, Role: state.RoleService}, state.Facts{Now: time.Now(), MaxQuestions: 1})
		if errors.Is(err, status.ErrTooLarge) {
			return
		}
		testkit.Must(t, err)
		_, err = strictjson.Encode(out.Record)
		testkit.Must(t, err)
		data, err := out.Record.Pending.Status(rec.ID)
		testkit.Must(t, err)
		if _, err := status.Normalize(data, "workflow", time.Now()); err != nil {
			t.Fatalf("%s: %v", data, err)
		}
	})
}

func TestWrongTypeOfABooleanFieldNamesItsValues(t *testing.T) {
	for field := range reflect.TypeFor[status.RunRequest]().Fields() {
		if field.Type != reflect.TypeFor[bool]() && field.Type != reflect.TypeFor[*bool]() {
			continue
		}
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		for _, value := range []string{`"yes"`, "1", "[]", "{}"} {
			_, err := state.ParseRequest([]byte(`{"op":"start","`+name+`":`+value+`}`), state.RoleService, false)
			if want := name + " has the wrong type: use true or false"; err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v, want %q", value, err, want)
			}
		}
	}
}

func TestWrongTypeOfAnElementNamesItsList(t *testing.T) {
	for _, name := range []string{"controllers", "options", "approvers"} {
		_, err := state.ParseRequest([]byte(`{"op":"ask","`+name+`":["a",true]}`), state.RoleService, false)
		if want := name + " has the wrong type: use an array of strings"; err == nil || err.Description != want {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// An event holds each of these values two levels down, and must still be a valid status.
func TestValueMayNest62Levels(t *testing.T) {
	for field, tc := range map[string]struct {
		role    state.Role
		request string
	}{
		"metadata":     {state.RoleService, `{"op":"start","run":"r","metadata":%s}`},
		"error":        {state.RoleService, `{"op":"end","run":"r","state":"failed","error":%s}`},
		"result":       {state.RoleService, `{"op":"end","run":"r","state":"completed","result":%s}`},
		"typed_result": {state.RoleService, `{"op":"end","run":"r","state":"completed","typed_result":%s}`},
		"value":        {state.RoleUser, `{"op":"answer","run":"r","question":"q","value":%s}`},
	} {
		parse := func(levels int) *status.Error {
			value := strings.Repeat(`{"a":`, levels) + "1" + strings.Repeat("}", levels)
			_, err := state.ParseRequest(fmt.Appendf(nil, tc.request, value), tc.role, false)
			return err
		}
		if err := parse(62); err != nil {
			t.Errorf("%s with 62 levels: %v", field, err)
		}
		err := parse(63)
		if err == nil || !errors.Is(err, status.ErrTooDeep) || !strings.Contains(err.Error(), "deeper than 62 levels") {
			t.Errorf("%s with 63 levels: %v", field, err)
		}
	}
}

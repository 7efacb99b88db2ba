package app_test

import (
	"testing"

	"github.com/statuswire/statuswire/app"
)

func TestPublishingOverHTTP(t *testing.T) {
	t.Parallel()
	s := startRunsServer(t, app.Options{})

	t.Run("an array with an invalid status of a run stores nothing", func(t *testing.T) {
		invalid := []string{
			`{"category":"engine","text":"x","run":"r","append":"a\nb"}`,
			`{"category":"engine","text":"x","run":"r","append":true}`,
			`{"category":"workflow","text":"x","run":"r","metadata":{"state":"completed"}}`,
		}
		for _, last := range invalid { // until the run starts, these are ordinary fields
			s.service.want(t, "POST /c/statuses", `[{"category":"tool","text":"x"},`+last+`]`, 200, `"stored":2`)
		}
		s.service.want(t, "PUT /c/runs/r", `{"timeout":"1h"}`, 200, "")
		for _, last := range invalid {
			s.service.want(t, "POST /c/statuses", `[{"category":"info","text":"x"},`+last+`]`, 400, `"index":1,"stored":0`)
		}
		s.operator.want(t, "GET /conversations/c/history?categories=info", "", 200, `"statuses":[]`)
	})

	t.Run("an empty array needs a conversation too", func(t *testing.T) {
		s.service.want(t, "POST /c/statuses", "[]", 200, `"stored":0`)
		s.service.want(t, "POST /missing/statuses", "[]", 404, "unknown_conversation")
	})
}

//go:build machine && linux

package machine

import "fmt"

// The scripts read alice's token from alice.token, and the service's from service.token.
const (
	demo      = "http://127.0.0.1:8080/v1/conversations/demo"
	asService = `curl --silent --show-error --fail-with-body -H "Authorization: Bearer $(cat service.token)" `
	asAlice   = `curl --silent --show-error --fail-with-body -H "Authorization: Bearer $(cat alice.token)" `
)

// writeData stores a status and a completed run in the conversation demo.
func writeData(g *guest) {
	g.t.Helper()
	g.run(fmt.Sprintf(`# write a status and a run
%[1]s %[2]s/statuses -d '{"category":"tool","text":"a saved status"}'
%[1]s %[2]s/runs/saved -X PUT -d '{}'
%[1]s %[2]s/statuses -d '{"category":"engine","run":"saved","append":"answer","text":"a saved answer"}'
%[1]s %[2]s/runs/saved/end -d '{"state":"completed"}'`, asService, demo))
}

// wantData checks what writeData has stored, and that the same tokens still work.
func wantData(g *guest) {
	g.t.Helper()
	g.want(fmt.Sprintf(`# read the status and the run
%[1]s %[3]s/history
%[1]s %[3]s/runs/saved
%[2]s %[3]s/statuses -d '{"category":"tool","text":"another status"}'`, asAlice, asService, demo),
		`"text":"a saved status"`, `"state":"completed"`, `"answer":"a saved answer"`, `"duplicate":false`)
}

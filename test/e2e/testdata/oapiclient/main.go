// This program takes a run from start to end with the client that oapi-codegen generates into
// ./statuswire. Its arguments are the server's URL, a service's token and alice's token.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"net/http"
	"os"
	"strings"

	api "oapiclient/statuswire"
)

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func ok[R interface{ StatusCode() int }](reply R, err error) R {
	if check(err); reply.StatusCode() != http.StatusOK {
		log.Panicf("status %d", reply.StatusCode())
	}
	return reply
}

func clientFor(token string) *api.ClientWithResponses {
	client, err := api.NewClientWithResponses(os.Args[1], api.WithRequestEditorFn(func(_ context.Context, r *http.Request) error {
		r.Header.Set("Authorization", "Bearer "+token)
		return nil
	}))
	check(err)
	return client
}

func main() {
	const c, run = "c1", "a/b"
	ctx, service, user := context.Background(), clientFor(os.Args[2]), clientFor(os.Args[3])
	ok(service.StartRunWithResponse(ctx, c, run, api.NewRun{Title: new("Deploy")}))
	var delta api.PublishJSONBody
	check(delta.FromNewStatus(api.NewStatus{Category: "engine", Text: "✅ Done", Run: run, Append: "text"}))
	ok(service.PublishWithResponse(ctx, c, nil, api.PublishJSONRequestBody(delta)))
	ok(service.PublishBatchWithResponse(ctx, api.PublishBatchJSONBody{{Conversation: c, Status: api.NewStatus{Category: "tool", Text: "plain"}}}))
	ok(service.SendHeartbeatWithResponse(ctx, c, run, api.SendHeartbeatJSONRequestBody{}))
	ok(service.AskQuestionWithResponse(ctx, c, run, "q1", api.NewQuestion{Text: "Go?"}))
	open := ok(user.ListRunsWithResponse(ctx, c, &api.ListRunsParams{State: &[]api.RunState{"running", "waiting"}})).JSON200
	ok(user.AnswerQuestionWithResponse(ctx, c, run, "q1", api.NewAnswer{Value: "yes"}))
	ok(user.CancelRunWithResponse(ctx, c, run, api.CancelRunJSONRequestBody{}))
	ok(service.EndRunWithResponse(ctx, c, run, api.RunEnd{State: "cancelled"}))
	ended := ok(user.GetRunWithResponse(ctx, c, run, nil)).JSON200
	missing, err := user.GetRunWithResponse(ctx, c, "missing", nil)
	check(err)
	fmt.Println(open.Runs[0].State, ended.State, (*ended.Parts)["text"], (*ended.Questions)["q1"].Answer.Value, missing.JSON404.Error.Code)

	categories := &[]api.Category{"tool", "engine"}
	fmt.Printf("%s", ok(user.GetHistoryWithResponse(ctx, c, &api.GetHistoryParams{Categories: categories})).Body)
	fmt.Printf("%s", ok(user.StreamLatestWithResponse(ctx, &api.StreamLatestParams{Follow: new(false)})).Body)
	events, err := user.StreamEvents(ctx, c, &api.StreamEventsParams{Categories: categories, LastEventId: new("0")})
	check(err)
	for lines := bufio.NewScanner(events.Body); lines.Scan() && !strings.Contains(lines.Text(), "plain"); {
		fmt.Println(lines.Text())
	}
}

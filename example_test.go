package statuswire_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"os"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/status"
)

// A service tells the users of a conversation what it is doing.
func Example() {
	server, stop := startServer()
	defer stop()
	publisher := server.Publisher() // with a separate server: broadcaster.Connect(url, token)

	_, err := publisher.Publish(context.Background(), "c1", status.Message{Category: "tool", Text: "Searching"})
	fmt.Println(err)
	// Output: <nil>
}

// A job reports a run, whose text users see as it is written.
func Example_run() {
	server, stop := startServer()
	defer stop()
	ctx, publisher := context.Background(), server.Publisher()

	run, err := publisher.StartRun(ctx, "c1", "export-7", broadcaster.RunOptions{Title: "Export"})
	if err != nil {
		log.Fatal(err)
	}
	// run.Context() ends when a user cancels.
	_, err = fmt.Fprint(run.Part("log"), "Wrote 12 rows.")
	if err := run.End(ctx, "export.csv", err); err != nil {
		log.Fatal(err)
	}

	stored, err := publisher.GetRun(ctx, "c1", "export-7")
	fmt.Println(stored.State, stored.Parts["log"], err)
	// Output: completed Wrote 12 rows. <nil>
}

// An application serves Statuswire on its own origin. Its pages load /status/statuswire.js, and show
// runs with the element <statuswire-run>.
func Example_embed() {
	server, stop := startServer()
	defer stop()

	mux := http.NewServeMux()
	mux.Handle("/status/", http.StripPrefix("/status", server.Handler()))

	response := httptest.NewRecorder()
	mux.ServeHTTP(response, httptest.NewRequest("GET", "/status/statuswire.js", nil))
	fmt.Println(response.Code)
	// Output: 200
}

// startServer runs a server in this process, with alice's conversation c1.
func startServer() (server *app.App, stop func()) {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "statuswire")
	if err == nil {
		server, err = app.New(app.Options{DataDir: dir, NoPorts: true})
	}
	if err == nil {
		err = server.Start(ctx)
	}
	if err == nil {
		_, err = server.Publisher().PutConversation(ctx, broadcaster.Conversation{ID: "c1", Owner: "alice"})
	}
	if err != nil {
		log.Fatal(err)
	}
	return server, func() {
		_ = server.Stop(ctx)
		_ = os.RemoveAll(dir)
	}
}

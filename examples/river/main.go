// Command exports is a web application whose reports are built by River, and shown by Statuswire.
package main

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"

	"github.com/statuswire/statuswire/broadcaster"
)

const conversation = "exports"

//go:embed schema.sql
var schema string

// app holds the state shared by the handlers and the worker.
type app struct {
	db        *pgxpool.Pool
	queue     *river.Client[pgx.Tx]
	publisher *broadcaster.Publisher
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	a, err := newApp(ctx)
	if err != nil {
		log.Fatal(err)
	}
	if err := a.serve(ctx); err != nil {
		log.Fatal(err)
	}
}

func newApp(ctx context.Context) (a *app, err error) {
	a = &app{}
	if a.publisher, err = broadcaster.Connect("", ""); err != nil { // STATUSWIRE_URL and STATUSWIRE_TOKEN
		return nil, err
	}
	if a.db, err = pgxpool.New(ctx, "dbname=exports"); err != nil { // the rest comes from PGHOST, PGUSER and so on
		return nil, err
	}
	if err := a.migrate(ctx); err != nil {
		return nil, err
	}
	workers := river.NewWorkers()
	river.AddWorker(workers, river.WorkFunc(a.work))
	a.queue, err = river.NewClient(riverpgxv5.New(a.db), &river.Config{
		Queues:          map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: 10}},
		Workers:         workers,
		SoftStopTimeout: 10 * time.Second,
	})
	return a, err
}

func (a *app) migrate(ctx context.Context) error {
	migrator, err := rivermigrate.New(riverpgxv5.New(a.db), nil)
	if err != nil {
		return err
	}
	if _, err := migrator.Migrate(ctx, rivermigrate.DirectionUp, nil); err != nil {
		return err
	}
	_, err = a.db.Exec(ctx, schema)
	return err
}

// serve runs the worker and the web server until ctx ends and the jobs have stopped.
func (a *app) serve(ctx context.Context) error {
	if err := a.queue.Start(ctx); err != nil {
		return err
	}
	server := &http.Server{Addr: cmp.Or(os.Getenv("LISTEN"), "127.0.0.1:3000"), Handler: a.routes(), ReadTimeout: time.Minute}
	log.Printf("http://%s", server.Addr)
	failed := make(chan error, 1)
	go func() { failed <- server.ListenAndServe() }()
	select {
	case err := <-failed:
		return errors.Join(err, a.queue.Stop(ctx))
	case <-a.queue.Stopped():
		return server.Close()
	}
}

package main

import (
	"crypto/rand"
	_ "embed"
	"errors"
	"html/template"
	"io"
	"log"
	"net/http"
	"os"

	"github.com/jackc/pgx/v5"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/status"
)

//go:embed page.html
var pageSource string

var page = template.Must(template.New("page").Parse(pageSource))

func (a *app) routes() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /{$}", http.RedirectHandler("/as/alice/exports", http.StatusFound))
	mux.Handle("GET /as/{user}/token", signedIn(token))
	mux.Handle("GET /as/{user}/exports", signedIn(show))
	mux.Handle("POST /as/{user}/exports", signedIn(a.start))
	mux.Handle("GET /as/{user}/exports/{id}", signedIn(show))
	mux.Handle("GET /as/{user}/exports/{id}/report.csv", signedIn(a.download))
	mux.HandleFunc("POST /webhook", a.webhook)
	return http.NewCrossOriginProtection().Handler(mux)
}

// signedIn stands in for your login: here, the path names the user.
func signedIn(next func(w http.ResponseWriter, r *http.Request, user string) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		user := r.PathValue("user")
		if user != "alice" && user != "bob" {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Cache-Control", "no-store")
		if err := next(w, r, user); err != nil {
			fail(w, err)
		}
	}
}

func fail(w http.ResponseWriter, err error) {
	log.Print(err)
	http.Error(w, "internal server error", http.StatusInternalServerError)
}

func show(w http.ResponseWriter, r *http.Request, user string) error {
	return page.Execute(w, map[string]string{"Server": os.Getenv("STATUSWIRE_URL"), "User": user, "ID": r.PathValue("id")})
}

func token(w http.ResponseWriter, _ *http.Request, user string) error {
	signed, err := broadcaster.SignToken(os.Getenv("TOKEN_SECRET"), status.UserID(user), broadcaster.TokenOptions{})
	if err != nil {
		return err
	}
	_, err = io.WriteString(w, signed)
	return err
}

// start queues the run first, so that only its user can ever cancel it.
func (a *app) start(w http.ResponseWriter, r *http.Request, user string) error {
	id := rand.Text()
	settings := broadcaster.RunOptions{Title: "Sales report", Controllers: []status.UserID{status.UserID(user)}}
	if _, err := a.publisher.QueueRun(r.Context(), conversation, id, settings); err != nil {
		return err
	}
	if _, err := a.queue.Insert(r.Context(), exportArgs{ID: id, Crash: r.FormValue("crash") != ""}, nil); err != nil {
		return err
	}
	http.Redirect(w, r, r.URL.Path+"/"+id, http.StatusSeeOther)
	return nil
}

// webhook enqueues a job again when its question is answered or has expired. A repeat is harmless.
func (a *app) webhook(w http.ResponseWriter, r *http.Request) {
	event, err := broadcaster.VerifyWebhook(os.Getenv("WEBHOOK_SECRET"), r)
	if err != nil {
		http.Error(w, "invalid signature", http.StatusUnauthorized)
		return
	}
	if event.Conversation != conversation {
		return
	}
	if _, err := a.queue.Insert(r.Context(), exportArgs{ID: event.Run}, nil); err != nil {
		fail(w, err)
	}
}

func (a *app) download(w http.ResponseWriter, r *http.Request, _ string) error {
	csv, err := a.readPublished(r.Context(), r.PathValue("id"))
	if errors.Is(err, pgx.ErrNoRows) {
		http.NotFound(w, r)
		return nil
	}
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "text/csv")
	_, err = w.Write(csv)
	return err
}

package main

import (
	"context"
	"crypto/rand"
	_ "embed"
	"errors"
	"html/template"
	"log"
	"net/http"
	"os"
	"time"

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
	mux.Handle("GET /as/{user}/token", broadcaster.TokenHandler(os.Getenv("TOKEN_SECRET"), userOf, broadcaster.TokenOptions{}))
	mux.Handle("GET /as/{user}/exports", signedIn(show))
	mux.Handle("POST /as/{user}/exports", signedIn(a.start))
	mux.Handle("GET /as/{user}/exports/{id}", signedIn(show))
	mux.Handle("GET /as/{user}/exports/{id}/report.csv", signedIn(a.download))
	mux.Handle("POST /webhook", broadcaster.AnswerHandler(os.Getenv("WEBHOOK_SECRET"), a.resume))
	return http.NewCrossOriginProtection().Handler(mux)
}

// userOf stands in for your login: here, the path names the user.
func userOf(r *http.Request) string {
	if user := r.PathValue("user"); user == "alice" || user == "bob" {
		return user
	}
	return ""
}

func signedIn(next func(w http.ResponseWriter, r *http.Request, user string) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		user := userOf(r)
		if user == "" {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Cache-Control", "no-store")
		if err := next(w, r, user); err != nil {
			log.Print(err)
			http.Error(w, "internal server error", http.StatusInternalServerError)
		}
	}
}

func show(w http.ResponseWriter, r *http.Request, user string) error {
	return page.Execute(w, map[string]string{"Server": os.Getenv("STATUSWIRE_URL"), "User": user, "ID": r.PathValue("id")})
}

// start shows the job as queued, and enqueues it even if Statuswire is down.
func (a *app) start(w http.ResponseWriter, r *http.Request, user string) error {
	args := exportArgs{ID: rand.Text(), Controllers: []status.UserID{status.UserID(user)}, Crash: r.FormValue("crash") != ""}
	brief, cancel := context.WithTimeout(r.Context(), time.Second)
	defer cancel()
	if _, err := a.publisher.QueueRun(brief, conversation, args.ID, broadcaster.RunOptions{Title: title, Controllers: args.Controllers}); err != nil {
		log.Print(err) // the worker creates the run instead
	}
	if _, err := a.queue.Insert(r.Context(), args, nil); err != nil {
		return err
	}
	http.Redirect(w, r, r.URL.Path+"/"+args.ID, http.StatusSeeOther)
	return nil
}

// resume enqueues a job again when its question is answered or has expired. A repeat is harmless.
func (a *app) resume(ctx context.Context, c status.ConversationID, id string) error {
	if c != conversation {
		return nil
	}
	_, err := a.queue.Insert(ctx, exportArgs{ID: id}, nil)
	return err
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

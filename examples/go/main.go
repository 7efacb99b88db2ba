// Command reports is an example backend. It signs user tokens, keeps conversation
// membership in PostgreSQL and reports its jobs as runs.
package main

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/rand"
	"encoding/json"
	"errors"
	"log"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/status"
)

// app holds the state shared by the handlers.
type app struct {
	db         *pgxpool.Pool
	signing    *ecdsa.PrivateKey
	publisher  *broadcaster.Publisher
	statuswire string // WebSocket URL for browsers
}

func main() {
	log.Fatal(run(context.Background()))
}

func run(ctx context.Context) error {
	db, err := pgxpool.New(ctx, "dbname=reports") // the rest comes from PGHOST, PGUSER and so on
	if err != nil {
		return err
	}
	text, err := os.ReadFile("app-private.pem")
	if err != nil {
		return err
	}
	signing, err := jwt.ParseECPrivateKeyFromPEM(text)
	if err != nil {
		return err
	}
	token, err := os.ReadFile("data/keys/service.token")
	if err != nil {
		return err
	}
	url := env("STATUSWIRE_URL", "http://127.0.0.1:8080")
	publisher, err := broadcaster.Connect(url, string(token))
	if err != nil {
		return err
	}
	a := &app{db, signing, publisher, strings.Replace(url, "http", "ws", 1)}
	mux := http.NewServeMux()
	mux.Handle("GET /", a.signedIn(page))
	mux.Handle("GET /statuswire", a.signedIn(a.access))
	mux.Handle("GET /conversations", a.signedIn(a.conversations))
	mux.Handle("POST /conversations/{id}/report", a.signedIn(a.start))
	listen := env("LISTEN", "127.0.0.1:3000")
	log.Printf("http://%s", listen)
	return http.ListenAndServe(listen, http.NewCrossOriginProtection().Handler(mux))
}

func env(name, fallback string) string { return cmp.Or(os.Getenv(name), fallback) }

// handler serves a request from a logged-in user.
type handler func(w http.ResponseWriter, r *http.Request, user string) error

// signedIn is a placeholder for your own login. It uses HTTP basic authentication.
func (a *app) signedIn(next handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		name, password, _ := r.BasicAuth()
		var user string
		err := a.db.QueryRow(r.Context(), "select id from users where id = $1 and password = crypt($2, password)", name, password).Scan(&user)
		if errors.Is(err, pgx.ErrNoRows) {
			w.Header().Set("WWW-Authenticate", `Basic realm="reports"`)
			http.Error(w, "log in first", http.StatusUnauthorized)
			return
		}
		if err == nil {
			err = next(w, r, user)
		}
		if err != nil {
			log.Print(err)
			http.Error(w, "internal server error", http.StatusInternalServerError)
		}
	}
}

func page(w http.ResponseWriter, r *http.Request, _ string) error {
	http.FileServer(http.Dir("public")).ServeHTTP(w, r)
	return nil
}

// access returns the Statuswire URL and a token for the user.
func (a *app) access(w http.ResponseWriter, _ *http.Request, user string) error {
	now := time.Now()
	claims := jwt.MapClaims{"iss": "reports", "sub": user, "iat": now.Unix(), "exp": now.Add(15 * time.Minute).Unix()}
	token, err := jwt.NewWithClaims(jwt.SigningMethodES256, claims).SignedString(a.signing)
	if err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(map[string]string{"servers": a.statuswire, "token": token})
}

type conversation struct {
	ID    int64  `json:"id,string"`
	Title string `json:"title"`
}

// conversations returns the user's ten newest conversations, which matches the default category
// limit of a connection.
func (a *app) conversations(w http.ResponseWriter, r *http.Request, user string) error {
	rows, err := a.db.Query(r.Context(), `select id, title from conversations join members on conversation = id
		where user_id = $1 order by id desc limit 10`, user)
	if err != nil {
		return err
	}
	list, err := pgx.CollectRows(rows, pgx.RowToStructByPos[conversation])
	if err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(list)
}

// start starts a report in one of the user's conversations and returns without waiting.
func (a *app) start(w http.ResponseWriter, r *http.Request, user string) error {
	var id int64
	err := a.db.QueryRow(r.Context(), "select conversation from members where user_id = $1 and conversation::text = $2", user, r.PathValue("id")).Scan(&id)
	if errors.Is(err, pgx.ErrNoRows) {
		http.NotFound(w, r)
		return nil
	}
	if err != nil {
		return err
	}
	go a.report(context.WithoutCancel(r.Context()), status.ConversationID(strconv.FormatInt(id, 10)))
	w.WriteHeader(http.StatusAccepted)
	return nil
}

// report runs the job as a run of the conversation.
func (a *app) report(ctx context.Context, conversation status.ConversationID) {
	if err := a.publisher.Job(ctx, conversation, rand.Text(), build, broadcaster.JobOptions{Title: "Report"}); err != nil {
		log.Print(err)
	}
}

// build simulates the work. ctx ends when a user cancels the run.
func build(ctx context.Context, job *broadcaster.Job) (any, error) {
	steps := []string{"Reading the orders", "Adding them up", "The report is ready"}
	for i, text := range steps {
		select {
		case <-time.After(300 * time.Millisecond):
			job.Progress(text, i+1, len(steps))
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
	return nil, nil
}

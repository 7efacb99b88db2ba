package main

// What the programs of all releases share. It uses only the API of the first release.

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/status"
)

const secret = "a secret of at least thirty-two bytes"

var (
	ctx     context.Context
	dataDir = os.Args[1]
)

func main() {
	log.SetFlags(0)
	var cancel context.CancelFunc
	ctx, cancel = context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	run()
	fmt.Println("ok")
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func get[T any](value T, err error) T {
	check(err)
	return value
}

func expect[T comparable](what string, got, want T) {
	if got != want {
		log.Panicf("%s: got %v, want %v", what, got, want)
	}
}

// start runs a server on free ports.
func start(o app.Options) *app.App {
	o.DataDir, o.HTTP, o.Engine.Listen = dataDir, "127.0.0.1:0", "127.0.0.1:0"
	server := get(app.New(o))
	check(server.Start(ctx))
	return server
}

// connect logs in with a key in the data directory.
func connect(server *app.App, key string, opts ...nats.Option) *nats.Conn {
	login := get(nats.NkeyOptionFromSeed(filepath.Join(dataDir, "keys", key+".nk")))
	return get(nats.Connect(server.Endpoints().NATS, append(opts, login, nats.Timeout(time.Minute))...))
}

func publish(server *app.App, c status.ConversationID, texts ...string) {
	nc := connect(server, "service")
	defer nc.Close()
	publisher := get(broadcaster.NewPublisher(nc, broadcaster.DefaultPublisherOptions()))
	for _, text := range texts {
		get(publisher.Publish(ctx, c, status.Message{Category: "engine", Text: text}))
	}
}

// token returns an HS256 token of alice.
func token(key, issuer, audience string) string {
	encode := base64.RawURLEncoding.EncodeToString
	claims := fmt.Appendf(nil, `{"sub":"alice","iss":%q,"aud":%q,"exp":%d}`, issuer, audience, time.Now().Add(time.Hour).Unix())
	text := encode([]byte(`{"alg":"HS256","typ":"JWT"}`)) + "." + encode(claims)
	mac := hmac.New(sha256.New, []byte(key))
	mac.Write([]byte(text))
	return text + "." + encode(mac.Sum(nil))
}

// history returns the HTTP status and the body of a conversation's history.
func history(server *app.App, c status.ConversationID, token string) (int, string) {
	request := get(http.NewRequestWithContext(ctx, http.MethodGet, server.Endpoints().HTTP+"/v1/conversations/"+string(c)+"/history", nil))
	request.Header.Set("Authorization", "Bearer "+token)
	response := get(http.DefaultClient.Do(request))
	defer response.Body.Close()
	return response.StatusCode, string(get(io.ReadAll(response.Body)))
}

// checkTokensAndRetention expects a server that keeps two statuses per subject, and accepts
// only tokens of the issuer shop for the audience web that are signed with secret.
func checkTokensAndRetention(server *app.App, c status.ConversationID) {
	publish(server, c, "status one", "status two", "status three")
	code, body := history(server, c, token(secret, "shop", "web"))
	expect("history: "+body, code, http.StatusOK)
	expect("the newest status is kept", strings.Contains(body, "status three"), true)
	expect("the oldest status is kept", strings.Contains(body, "status one"), false)
	for what, bad := range map[string]string{
		"secret":   token(secret+"!", "shop", "web"),
		"issuer":   token(secret, "other", "web"),
		"audience": token(secret, "shop", "other"),
	} {
		code, _ := history(server, c, bad)
		expect("history with the wrong "+what, code, http.StatusUnauthorized)
	}
}

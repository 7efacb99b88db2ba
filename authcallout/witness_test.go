package authcallout_test

import (
	"testing"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/authcallout"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// The Witness records the responses that the server would accept and ignores all others.
func TestWitnessRecordsOnlyValidResponses(t *testing.T) {
	t.Parallel()
	c := startCalloutFixture(t, nil) // the built-in service is not needed here
	stop(t, c.service.Stop)
	issuer, public := accountKey(t)
	other, _ := accountKey(t)
	_, otherServerID := serverKey(t)
	var decisions decisionRecorder
	w := authcallout.NewWitness(c.nc, authcallout.WitnessDeps{
		ServerID: func() string { return c.serverID }, Issuer: public, Answers: "answers.>",
		Sessions: c.sessions, OnVerdict: decisions.add,
	})
	if err := w.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, v := range []struct {
		name   string
		by     nkeys.KeyPair
		change func(*jwt.AuthorizationResponseClaims)
		empty  bool
		want   string // the user JWT, "refused", or "" if ignored
	}{
		{"a grant", issuer, func(r *jwt.AuthorizationResponseClaims) { r.Jwt = "the JWT" }, false, "the JWT"},
		{"a refusal", issuer, func(r *jwt.AuthorizationResponseClaims) { r.Error = "db.internal is down" }, false, "refused"},
		{"empty response", nil, nil, true, "refused"},
		{"signed with another key", other, func(r *jwt.AuthorizationResponseClaims) { r.Jwt = "the JWT" }, false, ""},
		{"to another server", issuer, func(r *jwt.AuthorizationResponseClaims) { r.Jwt, r.Audience = "the JWT", otherServerID }, false, ""},
		{"for another connection", issuer, func(r *jwt.AuthorizationResponseClaims) {
			r.Jwt, r.Subject = "the JWT", c.request(t).UserNkey
		}, false, ""},
	} {
		t.Run(v.name, func(t *testing.T) {
			link, err := c.sessions.Open(session.Key{ServerID: c.serverID, ClientID: 7}, session.AccessRequest{})
			if err != nil {
				t.Fatal(err)
			}
			defer link.Close()
			before := len(decisions.all())
			req := c.request(t)
			c.publishExchange(t, req, c.server, v.by, v.change, v.empty)
			// To show that a response was ignored, follow it with a valid one.
			last := c.request(t)
			if v.want == "" {
				c.publishExchange(t, last, c.server, issuer, func(r *jwt.AuthorizationResponseClaims) { r.Jwt = "the last" }, false)
				v.want = "the last"
			}
			testkit.Eventually(t, "a decision", func() bool { return len(decisions.all()) > before })
			userJWT, denial := link.Verdict()
			switch {
			case v.want == "refused":
				if denial == nil || !denial.Final || !denial.BadToken || denial.Reason != "the authorization service refused this login" {
					t.Errorf("got %q, %+v", userJWT, denial)
				}
			case denial != nil || userJWT != v.want:
				t.Errorf("got %q, %v, want %q", userJWT, denial, v.want)
			}
		})
	}
	// A response for an unregistered connection is ignored.
	before := len(decisions.all())
	c.publishExchange(t, c.request(t), c.server, issuer, func(r *jwt.AuthorizationResponseClaims) { r.Jwt = "the JWT" }, false)
	if st := w.Stats(); st.Granted != 4 || st.Denied[authcallout.CauseRefused] != 2 || len(decisions.all()) != before {
		t.Errorf("it counts %+v, and %d decisions", st, len(decisions.all()))
	}
	stop(t, w.Stop)
	stop(t, w.Stop)
}

// publishExchange publishes a request and its response.
func (c *calloutFixture) publishExchange(t *testing.T, req *jwt.AuthorizationRequestClaims, server, signer nkeys.KeyPair, change func(*jwt.AuthorizationResponseClaims), empty bool) {
	t.Helper()
	data, err := req.Encode(server)
	if err != nil {
		t.Fatal(err)
	}
	reply := "answers." + nats.NewInbox()
	if err := c.nc.PublishRequest("$SYS.REQ.USER.AUTH", reply, []byte(data)); err != nil {
		t.Fatal(err)
	}
	var answer []byte
	if !empty {
		resp := jwt.NewAuthorizationResponseClaims(req.UserNkey)
		resp.Audience = c.serverID
		change(resp)
		signed, err := resp.Encode(signer)
		if err != nil {
			t.Fatal(err)
		}
		answer = []byte(signed)
	}
	if err := c.nc.Publish(reply, answer); err != nil {
		t.Fatal(err)
	}
	if err := c.nc.FlushTimeout(testkit.WaitLimit); err != nil {
		t.Fatal(err)
	}
}

func accountKey(t *testing.T) (kp nkeys.KeyPair, public string) {
	t.Helper()
	kp, err := nkeys.CreateAccount()
	if err != nil {
		t.Fatal(err)
	}
	if public, err = kp.PublicKey(); err != nil {
		t.Fatal(err)
	}
	return kp, public
}

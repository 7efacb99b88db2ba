package identity_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/status"
)

// The synctest clock starts at 946684800, the year 2000.
const (
	synctestEpoch = 946684800
	validExp      = `"exp":946688400` // one hour later
)

// Guards against case-insensitive claim names, out-of-range times and misleading errors for
// wrong types.
func TestStrictClaimParsing(t *testing.T) {
	const header = `{"alg":"HS256","typ":"JWT"}`
	tests := []struct {
		name, header, claims string
		want                 error         // nil if the token is valid
		user                 status.UserID // expected user of a valid token
	}{
		{"claim names are case-sensitive", header, `{"sub":"mallory","Sub":"alice",` + validExp + `}`, nil, "mallory"},
		{"upper-case name first", header, `{"SUB":"alice","sub":"mallory",` + validExp + `}`, nil, "mallory"},
		{"Sub is not sub", header, `{"Sub":"alice",` + validExp + `}`, identity.ErrMissingUser, ""},
		{"EXP does not extend exp", header, `{"sub":"a","exp":946684799,"EXP":946688400}`, identity.ErrExpired, ""},
		{"Exp is not exp", header, `{"sub":"a","Exp":946688400}`, identity.ErrMissingExpiry, ""},
		{"Iss, Aud and Jti are ignored", header, `{"sub":"a","Iss":7,"Aud":7,"Jti":7,` + validExp + `}`, nil, "a"},
		{"duplicate sub", header, `{"sub":"mallory","sub":"alice",` + validExp + `}`, identity.ErrDuplicateClaim, ""},
		{"duplicate sub, one escaped", header, `{"sub":"mallory","s\u0075b":"alice",` + validExp + `}`, identity.ErrDuplicateClaim, ""},
		{"duplicate unknown claim", header, `{"x":1,"x":1,"sub":"a",` + validExp + `}`, nil, "a"},
		{"names that differ in half a surrogate pair", header, `{"\ud800":1,"\ud801":1,"sub":"a",` + validExp + `}`, nil, "a"},
		{"a name twice inside an unknown claim", header, `{"x":{"y":1,"y":2},"sub":"a",` + validExp + `}`, nil, "a"},
		{"escaped sub", header, `{"s\u0075b":"\u0061lice",` + validExp + `}`, nil, "alice"},

		{"a sub that is a number", header, `{"sub":42,` + validExp + `}`, identity.ErrUserNotString, ""},
		{"a sub that is null", header, `{"sub":null,` + validExp + `}`, identity.ErrMissingUser, ""},
		{"a sub that is a list", header, `{"sub":["a"],` + validExp + `}`, identity.ErrUserNotString, ""},
		{"a sub with half a surrogate pair", header, `{"sub":"\ud800",` + validExp + `}`, identity.ErrBadUser, ""},
		{"sub with a surrogate pair", header, `{"sub":"\ud83d\ude00",` + validExp + `}`, nil, "😀"},
		{"sub with invalid UTF-8", header, "{\"sub\":\"\xff\"," + validExp + "}", identity.ErrBadClaims, ""},

		{"an exp of 1e19", header, `{"sub":"a","exp":1e19}`, identity.ErrBadExpiry, ""},
		{"an exp of 20 digits", header, `{"sub":"a","exp":10000000000000000000}`, identity.ErrBadExpiry, ""},
		{"exp overflows float64", header, `{"sub":"a","exp":1e400}`, identity.ErrBadExpiry, ""},
		{"an exp in milliseconds", header, `{"sub":"a","exp":946688400000}`, identity.ErrBadExpiry, ""},
		{"an exp below zero", header, `{"sub":"a","exp":-1}`, identity.ErrExpired, ""},
		{"an exp at the end of 9999", header, `{"sub":"a","exp":253402300799}`, nil, "a"},
		{"exp after 9999", header, `{"sub":"a","exp":253402300800}`, identity.ErrBadExpiry, ""},
		{"an exp that is null", header, `{"sub":"a","exp":null}`, identity.ErrMissingExpiry, ""},
		{"an exp that is true", header, `{"sub":"a","exp":true}`, identity.ErrBadExpiry, ""},
		{"exp NaN is invalid JSON", header, `{"sub":"a","exp":NaN}`, identity.ErrBadClaims, ""},
		{"an nbf of 1e19", header, `{"sub":"a","nbf":1e19,` + validExp + `}`, identity.ErrBadNotBefore, ""},
		{"an iat of 1e19", header, `{"sub":"a","iat":1e19,` + validExp + `}`, identity.ErrBadIssuedAt, ""},
		{"an nbf that is text", header, `{"sub":"a","nbf":"946684800",` + validExp + `}`, nil, "a"},
		{"an iat below zero", header, `{"sub":"a","iat":-5,` + validExp + `}`, nil, "a"},
		{"an nbf in half a second", header, `{"sub":"a","nbf":946684800.5,` + validExp + `}`, nil, "a"},
		{"an nbf of now, in another notation", header, `{"sub":"a","nbf":9.466848e8,` + validExp + `}`, nil, "a"},
		{"an exp in half a second", header, `{"sub":"a","exp":946684800.5}`, nil, "a"},

		{"an iss that is a list", header, `{"iss":["a"],"sub":"a",` + validExp + `}`, identity.ErrBadIssuer, ""},
		{"an aud that is a number", header, `{"aud":7,"sub":"a",` + validExp + `}`, identity.ErrBadAudience, ""},
		{"an aud with a number", header, `{"aud":["us",7],"sub":"a",` + validExp + `}`, identity.ErrBadAudience, ""},
		{"an aud that is an object", header, `{"aud":{},"sub":"a",` + validExp + `}`, identity.ErrBadAudience, ""},
		{"an aud that is text", header, `{"aud":"us","sub":"a",` + validExp + `}`, identity.ErrUnexpectedAudience, ""},
		{"an aud that is a list", header, `{"aud":["us","them"],"sub":"a",` + validExp + `}`, identity.ErrUnexpectedAudience, ""},
		{"a jti that is a number", header, `{"jti":7,"sub":"a",` + validExp + `}`, identity.ErrBadID, ""},
		{"a jti that is text", header, `{"jti":"7","sub":"a",` + validExp + `}`, nil, "a"},
		{"trailing data after the claims", header, `{"sub":"a",` + validExp + `}{}`, identity.ErrBadClaims, ""},
		{"trailing comma in the claims", header, `{"sub":"a",` + validExp + `,}`, identity.ErrBadClaims, ""},

		{"optional claims that are null", header, `{"sub":"a","nbf":null,"iat":null,"iss":null,"aud":null,"jti":null,` + validExp + `}`, nil, "a"},
		{"an exp that is null, then a number", header, `{"sub":"a","exp":null,` + validExp + `}`, identity.ErrDuplicateClaim, ""},
		{"times as strings", header, `{"sub":"a","exp":"946688400","iat":"946684800"}`, nil, "a"},
		{"an nbf as a string still applies", header, `{"sub":"a","nbf":"946688000",` + validExp + `}`, identity.ErrNotYetValid, ""},
		{"an nbf that is a date", header, `{"sub":"a","nbf":"2000-01-01",` + validExp + `}`, identity.ErrBadNotBefore, ""},
		{"an exp that is Infinity", header, `{"sub":"a","exp":"Infinity"}`, identity.ErrBadExpiry, ""},
		{"the zero time of Go", header, `{"sub":"a","nbf":-62135596800,` + validExp + `}`, nil, "a"},
		{"Latin-1 in an unknown claim", header, "{\"name\":\"Jos\xe9\",\"sub\":\"a\"," + validExp + "}", nil, "a"},
		{"an iat 30 s ahead", header, `{"sub":"a","iat":946684830,"nbf":946684830,` + validExp + `}`, nil, "a"},
		{"an iat 31 s ahead", header, `{"sub":"a","iat":946684831,` + validExp + `}`, identity.ErrNotYetValid, ""},
		{"an nbf 31 s ahead", header, `{"sub":"a","nbf":946684831,` + validExp + `}`, identity.ErrNotYetValid, ""},
		{"an exp of now", header, `{"sub":"a","exp":946684800}`, identity.ErrExpired, ""},
		{"a kid and a typ that are null", `{"alg":"HS256","kid":null,"typ":null}`, `{"sub":"a",` + validExp + `}`, nil, "a"},
		{"a kid that is a number, and the typ JWS", `{"alg":"HS256","kid":1,"typ":"JWS"}`, `{"sub":"a",` + validExp + `}`, nil, "a"},

		{"no typ", `{"alg":"HS256"}`, `{"sub":"a",` + validExp + `}`, nil, "a"},
		{"the typ of RFC 9068, as a media type", `{"alg":"HS256","typ":"application/AT+JWT"}`, `{"sub":"a",` + validExp + `}`, nil, "a"},
		{"logout token", `{"alg":"HS256","typ":"logout+jwt"}`, `{"sub":"a",` + validExp + `}`, identity.ErrWrongType, ""},
		{"a typ that is a number", `{"alg":"HS256","typ":1}`, `{"sub":"a",` + validExp + `}`, identity.ErrWrongType, ""},
		{"an Alg", `{"Alg":"HS256"}`, `{"sub":"a",` + validExp + `}`, identity.ErrWrongAlgorithm, ""},
		{"an alg that is a list", `{"alg":["HS256"]}`, `{"sub":"a",` + validExp + `}`, identity.ErrWrongAlgorithm, ""},
		{"duplicate alg", `{"alg":"none","alg":"HS256"}`, `{"sub":"a",` + validExp + `}`, identity.ErrBadHeader, ""},
		{"a crit that is empty", `{"alg":"HS256","crit":[]}`, `{"sub":"a",` + validExp + `}`, identity.ErrCritical, ""},
		{"Crit is not crit", `{"alg":"HS256","Crit":["x"]}`, `{"sub":"a",` + validExp + `}`, nil, "a"},
		{"a header beyond 8 KiB", `{"alg":"HS256","x":"` + strings.Repeat("x", 8192) + `"}`, `{"sub":"a",` + validExp + `}`, identity.ErrBadHeader, ""},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if now := time.Now().Unix(); now != synctestEpoch {
					t.Fatalf("the clock begins at %d", now)
				}
				got, err := verifier(t, verifierRules{}).Verify(t.Context(), rawToken(tt.header, tt.claims))
				if tt.want != nil && !errors.Is(err, tt.want) || tt.want == nil && err != nil || got.User != tt.user {
					t.Errorf("got %+v, %v, want %q, %v", got, err, tt.user, tt.want)
				}
			})
		})
	}
}

func TestFractionalExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := verifier(t, verifierRules{})
		token := rawToken(`{"alg":"HS256"}`, fmt.Sprintf(`{"sub":"a","exp":%d.5}`, synctestEpoch+1))
		time.Sleep(1500*time.Millisecond - 1)
		got, err := v.Verify(t.Context(), token)
		if err != nil || !got.Expires.Equal(time.Unix(synctestEpoch+1, 500e6)) {
			t.Fatalf("just before: %+v, %v", got, err)
		}
		time.Sleep(time.Nanosecond)
		if _, err := v.Verify(t.Context(), token); !errors.Is(err, identity.ErrExpired) {
			t.Fatalf("then: %v", err)
		}
	})
}

func TestVerifyRejectsNonCanonicalEncoding(t *testing.T) {
	token, err := identity.Issue(secret, "alice", time.Hour, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	v := verifier(t, verifierRules{})
	for name, other := range map[string]string{
		"a line break in the signature": token[:len(token)-3] + "\r\n" + token[len(token)-3:],
		"a line break in the header":    token[:3] + "\n" + token[3:],
		"a space in front":              " " + token,
		"padding":                       token + "=",
		"standard base64 alphabet":      strings.Replace(token, ".", "+.", 1),
	} {
		if got, err := v.Verify(t.Context(), other); !errors.Is(err, identity.ErrMalformed) {
			t.Errorf("%s: got %+v, %v", name, got, err)
		}
	}
}

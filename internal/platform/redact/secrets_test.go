package redact_test

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/platform/redact"
)

func secretsOf(values ...string) *redact.Secrets {
	s := redact.NewSecrets()
	for _, value := range values {
		s.Add(value)
	}
	return s
}

func TestSecretsAreHiddenInEveryForm(t *testing.T) {
	t.Parallel()
	s := secretsOf(`p"a/s's<é`, "first line\n}\nsecond line\n", "0123456789abcdefghij")
	for _, form := range []string{
		`p"a/s's<é`, `p\"a/s's<é`, `p\"a/s's\u003cé`, `p\"a/s's<\u00e9`, `p\"a\/s's<\u00e9`, `p%22a%2Fs%27s%3C%C3%A9`,
		`p"a/s'\''s<é`, `p\"a/s\'s\<é`, `p"a/s\'s<\303\251`, "first line\n}\nsecond line", `first line\n}\nsecond line`, "second line",
		"swk_ci_" + strings.Repeat("a", 52),
	} {
		if got := s.Text("{" + form + "}"); got != "{[hidden]}" {
			t.Errorf("%s became %s", form, got)
		}
	}
	if got := s.Text("swk_ cut: 0123456789abcdefgh"); got != "swk_ cut: [hidden]" {
		t.Errorf("got %s", got)
	}
	if got := secretsOf("123456").JSON(`{"\u00312345\u0036":[123456, 1.0,"\u0041"]}`); got != `{"[hidden]":["[hidden]", 1.0,"\u0041"]}` {
		t.Errorf("got %s", got)
	}
}

func TestVariablesAreHiddenByNameAndContent(t *testing.T) {
	t.Parallel()
	check := func(name, value, want string) {
		s := redact.NewSecrets()
		if s.AddVariable(name, value); s.Text(value) != want {
			t.Errorf("%s=%s became %s, want %s", name, value, s.Text(value), want)
		}
	}
	for name := range strings.FieldsSeq("GITHUB_TOKEN PGPASSWORD MYSQL_PWD AWS_SECRET_ACCESS_KEY OPENAI_API_KEY DB_PASS npm_config__authToken apiKey KEY2") {
		check(name, "hunter2", redact.Hidden)
		for _, trivial := range []string{"", "1", "true", "Disabled", t.TempDir()} {
			check(name, trivial, trivial)
		}
	}
	for name := range strings.FieldsSeq("PWD OLDPWD PATH GIT_AUTHOR_EMAIL SSH_AUTH_SOCK MAX_TOKENS KEYBOARD TOKEN_FILE STATUSWIRE_KEY") {
		check(name, "hunter2", "hunter2")
	}
	check("DATABASE_URL", "postgres://app:hunter%402@db/app", "postgres://app:[hidden]@db/app")
	check("DATABASE_URL", "postgres://postgres:postgres@db", "postgres://[hidden]@db")
	check("DATABASE", "Server=db;Password=hunter2;", "Server=db;Password=[hidden];")
}

func TestStreamReleasesOnlyShortBeginnings(t *testing.T) {
	t.Parallel()
	s := secretsOf("hunter2").NewStream()
	for _, step := range [][2]string{{"Copying files", "Copying files"}, {": hu", ": hu"}, {"nter", ""}, {"2\n", "[hidden]\n"}, {"hunt", ""}, {"ing", "hunting"}} {
		got := string(s.Next([]byte(step[0])))
		if got += string(s.Release()); got != step[1] {
			t.Errorf("%q gave %q, want %q", step[0], got, step[1])
		}
	}
}

// A small alphabet makes secrets overlap, repeat and contain each other.
func TestStreamHidesTheSameWhereverTextIsSplit(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	word := func(n int) (w string) {
		for range n {
			w += string("ab"[random.IntN(2)])
		}
		return w
	}
	for range 2000 {
		values := []string{word(1 + random.IntN(12)), word(4 + random.IntN(8)), word(8)}
		text := word(random.IntN(30)) + values[0] + word(random.IntN(3)) + values[1] + word(random.IntN(30)) + "\n"
		want, covered := "", 0
		for i := range len(text) {
			for _, value := range values {
				if strings.HasPrefix(text[i:], value) {
					if i >= covered {
						want += redact.Hidden
					}
					covered = max(covered, i+len(value))
				}
			}
			if i >= covered {
				want += text[i : i+1]
			}
		}
		text, want = text+"swk_ci_"+word(52)+"\n", want+redact.Hidden+"\n"
		secrets := secretsOf(values...)
		steady, pausing := secrets.NewStream(), secrets.NewStream()
		var got, paused []byte
		for rest := []byte(text); len(rest) > 0; {
			n := min(random.IntN(9), len(rest))
			got, paused = append(got, steady.Next(rest[:n])...), append(paused, pausing.Next(rest[:n])...)
			paused, rest = append(paused, pausing.Release()...), rest[n:]
		}
		if string(got) != want || secrets.Text(text) != want {
			t.Fatalf("%q in %q: got %q before the end, want %q", values, text, got, want)
		}
		if secrets.Text(string(paused)) != string(paused) {
			t.Fatalf("%q in %q: pauses revealed one: %q", values, text, paused)
		}
	}
}

package redact_test

import (
	"encoding/base64"
	"math/rand/v2"
	"slices"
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

func TestEncodersMayDisagreeOnWhatToEscape(t *testing.T) {
	t.Parallel()
	s := secretsOf("S3cret!pass@word(1)", "a b/c+d~é*'&%")
	for encoder, form := range map[string]string{
		"encodeURIComponent": `S3cret!pass%40word(1)`,
		"url.PathEscape":     `S3cret%21pass@word%281%29`,
		"twice":              `S3cret!pass%2540word(1)`,
		"encodeURI":          `a%20b/c+d~%C3%A9*'&%25`,
		"URLSearchParams":    `a+b%2Fc%2Bd%7E%C3%A9*%27%26%25`,
		"Python's quote":     `a%20b/c%2Bd~%C3%A9%2A%27%26%25`,
		"curl":               `a+b%2fc%2bd~%c3%a9%2a%27%26%25`,
		".NET's JSON":        `a b/c\u002Bd~\u00E9*\u0027\u0026%`,
		"JSON in JSON":       `a b\\/c+d~\\u00e9*'&%`,
		"Python's bytes":     `a b/c+d~\xc3\xa9*\'&%`,
		"HTML":               `a b/c+d~é*&#x27;&amp;%`,
		"SQL":                `a b/c+d~é*''&%`,
		"Base64":             `UzNjcmV0IXBhc3NAd29yZCgxKQ==`,
	} {
		if got := s.Text("{" + form + "}"); got != "{[hidden]}" {
			t.Errorf("%s: %s became %s", encoder, form, got)
		}
	}
	for _, user := range []string{"al:", "bob:", "carl:"} {
		basic := base64.StdEncoding.EncodeToString([]byte(user + "S3cret!pass@word(1)"))
		if before, after, _ := strings.Cut(s.Text(basic), redact.Hidden); len(before) > 7 || len(after) > 3 {
			t.Errorf("%s became %s", basic, s.Text(basic))
		}
	}
	if other := "s3cret!pass@word(1) S3cret!pass%41word(1)"; s.Text(other) != other {
		t.Errorf("%s became %s", other, s.Text(other))
	}
}

func TestTerminalCodesDoNotSplitSecrets(t *testing.T) {
	t.Parallel()
	const on, off = "\x1b[01;31m\x1b[K", "\x1b[m\x1b[K"
	secrets := secretsOf("hunter@22")
	for text, want := range map[string]string{
		"a " + on + "hun" + off + "ter@22 b":                      "a " + on + "[hidden]" + off + " b",
		"h" + on + "unter%4" + off + "022":                        "[hidden]" + on + off,
		"hunt\x1b]8;;http://a\x1b\\er@22\n":                       "[hidden]\n",
		"h\x1b]8;;http://a/hunter@22\a.":                          "h\x1b]8;;http://a/[hidden]\a.",
		"s" + on + "wk_ci_" + off + strings.Repeat("a", 52) + ".": "[hidden]" + on + off + ".",
		"much" + off + off + off:                                  "much" + off + off + off,
	} {
		if got := secrets.Text(text); got != want {
			t.Errorf("%q became %q, want %q", text, got, want)
		}
	}
	stream := secrets.NewStream()
	if got := string(stream.Next([]byte("much"+off))) + string(stream.Release()); got != "much"+off {
		t.Errorf("a pause released %q", got)
	}
}

func FuzzStreamAgreesWithText(f *testing.F) {
	f.Add("password='a b\\'c d'", "a%20b\x1b[31m\\'c+d swk_", uint8(1))
	f.Add(`Pwd={\\\%25};a=b`, `\\\\\\%2525`, uint8(3))
	f.Fuzz(func(t *testing.T, value, text string, size uint8) {
		secrets := redact.NewSecrets()
		secrets.AddSecretVariable("V", value)
		text += "\n" + value + "\n"
		stream, got := secrets.NewStream(), ""
		for piece := range slices.Chunk([]byte(text), int(size)+1) {
			got += string(stream.Next(piece))
		}
		got += string(stream.End())
		if got != secrets.Text(text) {
			t.Errorf("got %q in pieces, and %q at once", got, secrets.Text(text))
		}
		if strings.TrimSpace(value) != "" && !strings.Contains(got, redact.Hidden) {
			t.Errorf("nothing is hidden in %q", got)
		}
	})
}

func TestPasswordsOfConnectionStringsAreHidden(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ value, want, password string }{
		{`host=db password='two words here' user=app`, `host=db password='[hidden]' user=app`, "two words here"},
		{`password = 'it\'s a secret' user='app'`, `password = '[hidden]' user='app'`, "it's a secret"},
		{`password=a&b;cdefg user=app`, `password=[hidden] user=app`, "a&b;cdefg"},
		{`password=two\ words user=app`, `password=[hidden] user=app`, "two words"},
		{`Server=db;Password=two words here;User Id=app`, `Server=db;Password=[hidden];User Id=app`, "two words here"},
		{`Server=db;Password="a;""b"" c";`, `Server=db;Password="[hidden]";`, `a;"b" c`},
		{`DRIVER={x};PWD={a;b}}c d};UID=app`, `DRIVER={x};PWD={[hidden]};UID=app`, "a;b}c d"},
		{`AccountName=a;AccountKey=Zm9v+YmFy==;Suffix=b`, `AccountName=a;AccountKey=[hidden];Suffix=b`, "Zm9v+YmFy=="},
		{`jdbc:mysql://db?password=two+words%21&ssl=true`, `jdbc:mysql://db?password=[hidden]&ssl=true`, "two words!"},
		{`{"user":"app","password": "\"two\" words"}`, `{"user":"app","password": "[hidden]"}`, `"two" words`},
		{`app:hunter22@tcp(db:3306)/app`, `app:[hidden]@tcp(db:3306)/app`, "hunter22"},
		{`jdbc:oracle:thin:app/hunter22@db`, `jdbc:oracle:thin:app/[hidden]@db`, "hunter22"},
		{`postgres://app:hun/ter22@db/app`, `postgres://app:[hidden]@db/app`, "hun/ter22"},
		{`smtp://me@example.com:hunter22@mail`, `smtp://me@example.com:[hidden]@mail`, "hunter22"},
		{`redis://:abc@cache`, `redis://[hidden]cache`, ""},
		{`host=db password=abc user=abc`, `host=db [hidden] user=abc`, ""},
		{`http://registry:4873/@scope/a?token=&b=example`, `http://registry:4873/@scope/a?token=&b=example`, ""},
	} {
		s := redact.NewSecrets()
		s.AddVariable("CONNECTION", tt.value)
		if got := s.Text(tt.value); got != tt.want {
			t.Errorf("%s became %s, want %s", tt.value, got, tt.want)
		}
		if got := s.Text(tt.password); tt.password != "" && got != redact.Hidden {
			t.Errorf("the password of %s became %s", tt.value, got)
		}
	}
}

func TestHiddenVariablesAreNamedOnce(t *testing.T) {
	t.Parallel()
	var named []string
	s := redact.NewSecrets()
	s.OnHidden = func(variable string) { named = append(named, variable) }
	s.AddVariable("DB_PASSWORD", "hunter22")
	s.AddVariable("DB_URL", "postgres://app:hunter22@db")
	s.AddVariable("UNUSED_TOKEN", "hunter33")
	s.Text("hunter22 hunter22 hunter3")
	if !slices.Equal(named, []string{"DB_PASSWORD", "DB_URL"}) {
		t.Errorf("named %q", named)
	}
}

func TestVariablesAreHiddenByNameAndContent(t *testing.T) {
	t.Parallel()
	check := func(name, value, want string) {
		s := redact.NewSecrets()
		s.AddVariable(name, value)
		if s.Text(value) != want {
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
	for _, object := range []string{"exports/may.csv", "may.csv", "exports/2026/", "year=2026/Part 1.snappy.parquet"} {
		check("S3_KEY", object, object)
		for name := range strings.FieldsSeq("DB_PASSWORD SECRET_KEY API_KEY ENCRYPTION_KEY") {
			check(name, object, redact.Hidden)
		}
	}
	for _, key := range []string{"AKIAIOSFODNN7EXAMPLE", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY", "wJalrXUtnFEMI/", "SG.a1B2c3.d4E5f6g7h8", "my.pass"} {
		check("S3_KEY", key, redact.Hidden)
	}
	check("TOKEN_URL", "https://login.example.com/oauth2/v2.0/token", "https://login.example.com/oauth2/v2.0/token")
	check("TOKEN_URL", "https://login.example.com/t/a81Kd02mZ", redact.Hidden)
	check("WEBHOOK_URL", "https://abcdef.example.com", redact.Hidden)
	check("DATABASE_URL", "postgres://app:hunter%402@db/app", "postgres://app:[hidden]@db/app")
	check("DATABASE_URL", "postgres://postgres:postgres@db", "postgres://[hidden]@db")
	check("DATABASE", "Server=db;Password=hunter2;", "Server=db;Password=[hidden];")
}

func TestStreamReleasesOnlyShortBeginnings(t *testing.T) {
	t.Parallel()
	s := secretsOf("hunter2").NewStream()
	for _, step := range [][2]string{{"Copying files", "Copying files"}, {": hu", ": hu"}, {"nter", ""}, {"2\n", "[hidden]\n"}, {"hunt", ""}, {"ing", "hunting"}} {
		got := string(s.Next([]byte(step[0])))
		got += string(s.Release())
		if got != step[1] {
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

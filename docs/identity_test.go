package docs_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/config"
	"github.com/statuswire/statuswire/internal/auth/jwk"
	"github.com/statuswire/statuswire/internal/testutil/jwktest"
)

var settingsBlock = regexp.MustCompile("(?s)\n```\n(token \\{.*?)```")

// TestTokenGuideSettingsParse parses every configuration example in the token guide.
func TestTokenGuideSettingsParse(t *testing.T) {
	page, err := os.ReadFile("how-to/configure-tokens.md")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for name, text := range map[string]string{
		"app.pem":    string(jwktest.New(t, jwk.ES256, "").PEM(t)),
		"new.secret": strings.Repeat("n", 48), "old.secret": strings.Repeat("o", 48), "app.secret": strings.Repeat("a", 64),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	blocks := settingsBlock.FindAllStringSubmatch(string(page), -1)
	if len(blocks) < 7 {
		t.Fatalf("only %d blocks of settings were found: is the pattern still right?", len(blocks))
	}
	for _, block := range blocks {
		o, err := config.Parse(filepath.Join(dir, "statuswire.conf"), []byte(block[1]))
		if err != nil || len(o.Token.Issuers) == 0 {
			t.Errorf("%v in\n%s", err, block[1])
		}
	}
}

// Without iat, revoking a user's tokens locks the user out. A prefix from the user id matches other users' ids.
func TestTokenRecipesAreSafe(t *testing.T) {
	signsExpiry := regexp.MustCompile(`setExpirationTime|["']exp["'] ?(:|=>)|\bexp: `)
	signsIssueTime := regexp.MustCompile(`setIssuedAt|\biat\b`)
	endsPrefix := regexp.MustCompile("-\\*[\"'`]")
	recipes := 0
	for _, pattern := range []string{"*/*.md", "../README.md", "../*/README.md", "../examples/*/*.go", "../examples/*/*.js"} {
		files, _ := filepath.Glob(pattern) // the patterns are valid
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			for code := range strings.SplitSeq(string(text), "```") {
				if !signsExpiry.MatchString(code) {
					continue
				}
				recipes++
				if !signsIssueTime.MatchString(code) {
					t.Errorf("%s signs a token without iat:\n%s", file, code)
				}
				if endsPrefix.MatchString(code) && !strings.Contains(strings.ToLower(code), "sha256") {
					t.Errorf("%s signs a prefix that is no hash:\n%s", file, code)
				}
			}
		}
	}
	if recipes < 10 {
		t.Errorf("only %d recipes were found: is the pattern still right?", recipes)
	}
}

package runexec

import (
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/platform/redact"
)

func TestDefaultTitleNamesTheTaskAndNoSecret(t *testing.T) {
	t.Parallel()
	secrets := redact.NewSecrets()
	secrets.Add("swordfish")
	for command, want := range map[string]string{
		"/usr/bin/go test -v ./...":           "go test",
		"npm run test:e2e -- letmein":         "npm run test:e2e",
		"make -j4 TOKEN=letmein deploy-prod":  "make deploy-prod",
		"./gradlew assembleRelease":           "gradlew assembleRelease",
		"env TOKEN=letmein docker compose up": "env docker compose up",
		"python3 -u ./title.go letmein":       "python3 title.go",
		"python3 -m pytest -k letmein":        "python3 -m pytest",
		"node -e letmein":                     "node",
		"sh -c letmein":                       "sh",
		"./login.sh letmein":                  "login.sh",
		"mysql -pletmein shop":                "mysql",
		"redis-cli auth letmein":              "redis-cli",
		"docker login -p letmein":             "docker login",
		"kubectl --token letmein apply":       "kubectl",
		"git clone https://u:letmein@host/x":  "git clone",
		"make hunter2":                        "make",
		"make swordfish":                      "make",
	} {
		if got := defaultTitle(strings.Fields(command), secrets); got != want {
			t.Errorf("%s: got %q, want %q", command, got, want)
		}
	}
}

package runexec

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/statuswire/statuswire/internal/platform/redact"
)

// Any argument can be a password, and a password can look like any word. So a title has only the
// arguments whose place says that they name a task or a script.

const maxTitleWords = 4

var (
	// takesTask has the programs whose first argument is a subcommand, a target or another program.
	takesTask = strings.Fields(`apt apt-get aws az bazel brew bun bundle bunx cabal cargo composer dart dbt deno docker
		docker-compose dotnet env flutter gcloud gh git gmake go golangci-lint goreleaser gradle gradlew hatch helm just
		kubectl mage make manage.py meson mise mix mvn mvnw ng nice ninja nix nohup npm npx nx packer pdm pip pip3 pipenv
		playwright pnpm podman poetry pulumi rails rake ruff sbt stack statuswire sudo swift task terraform time tofu
		turbo uv uvx vite yarn zig`)
	// subcommandsWithTask are followed by one more such name.
	subcommandsWithTask = []string{
		"bun run", "bundle exec", "deno task", "docker buildx", "docker compose", "go mod", "go tool", "hatch run",
		"mise run", "npm exec", "npm run", "pdm run", "pipenv run", "pnpm exec", "pnpm run", "podman compose",
		"poetry run", "turbo run", "uv run", "yarn run",
	}
	taskName    = regexp.MustCompile(`^([a-z]{1,16}([-_:A-Z][a-z]{1,16}|[-_:]e2e){0,3}|e2e|python3|s3)$`)
	interpreter = regexp.MustCompile(`^(python[0-9.]*|(ba|da|z)?sh|node|tsx|bun|ruby|perl|php|pwsh|pytest|ansible-playbook)$`)
	// selfContained matches an option or a variable that does not take the next argument as its value.
	selfContained = regexp.MustCompile(`^(-j[0-9]+$|(--)?\w[\w-]*=.)`)
	// interpreterSwitch matches the likes of python -u and bash -ex.
	interpreterSwitch = regexp.MustCompile(`^-[eux]+$`)
)

// defaultTitle returns a title such as "go test", "npm run build" or "python train.py".
func defaultTitle(args []string, secrets *redact.Secrets) string {
	words := []string{filepath.Base(secrets.Text(args[0]))}
	for _, arg := range args[1:] {
		isScript := interpreter.MatchString(words[len(words)-1])
		isSwitch := isScript && interpreterSwitch.MatchString(arg)
		if isSwitch || selfContained.MatchString(arg) {
			continue
		}
		isName := namesTask(words, arg)
		if isScript && !isName {
			isName = arg == "-m" || isFile(arg)
		}
		if !isName || len(words) == maxTitleWords || secrets.Text(arg) != arg {
			break
		}
		words = append(words, filepath.Base(arg))
	}
	return strings.TrimSuffix(strings.Join(words, " "), " -m")
}

// namesTask reports whether the argument after these words is the name of a task.
func namesTask(words []string, arg string) bool {
	last := strings.TrimSuffix(words[len(words)-1], ".exe")
	lastTwo := strings.Join(words[max(len(words)-2, 0):], " ")
	isExpected := last == "-m" || slices.Contains(takesTask, last) || slices.Contains(subcommandsWithTask, lastTwo)
	return isExpected && taskName.MatchString(arg)
}

func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

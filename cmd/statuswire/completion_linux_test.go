//go:build release

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestShellCompletion(t *testing.T) {
	dir := t.TempDir()
	testkit.Must(t, os.WriteFile(filepath.Join(dir, "my.conf"), nil, 0o600))
	for shell, script := range map[string]string{
		"bash": `source <(statuswire completion bash); COMP_WORDS=($LINE); COMP_CWORD=$((${#COMP_WORDS[@]}-1)); _statuswire; echo "${COMPREPLY[@]}"`,
		"fish": `statuswire completion fish | source; complete -C $LINE`,
		// zsh completes only in its line editor, so the script types into another zsh.
		"zsh": `zmodload zsh/zpty; zpty z zsh -f
			zpty -w z 'autoload compinit; compinit -uD; source <(statuswire completion zsh); f() { zle complete-word; print "<$BUFFER>"; exit }; zle -N f; bindkey "^I" f; print start$((1+1))'
			zpty -r z out '*start2*'; zpty -wn z "$LINE"$'\t'; zpty -r z out '*<statuswire*>*'; print -r -- $out`,
	} {
		for line, want := range map[string]string{
			"conversation cat": "category", "serve --data d --log-f": "--log-format", "serve --log-format j": "json", "token --us": "--user", "check --config m": "my.conf",
		} {
			cmd := exec.Command(shell, "-c", script)
			cmd.Dir, cmd.Env = dir, append(os.Environ(), "LINE=statuswire "+line, "HOME="+dir, "TERM=xterm")
			testkit.Must(t, os.MkdirAll(filepath.Join(dir, ".local/share/fish/generated_completions"), 0o700))
			if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), want) {
				t.Errorf("%s, %q: %v: %q, want %s", shell, line, err, out, want)
			}
		}
	}
}

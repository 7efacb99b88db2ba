//go:build e2e

package e2e

import (
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestShellExecHidesCredentials(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	token := strings.TrimSpace(r.start(t, `echo $SERVICE`).wait(t, 0).out.String())
	r.start(t, `rm data; STATUSWIRE_URL=$URL STATUSWIRE_TOKEN=$(echo $SERVICE) $EXEC --id trace -- bash -c 'set -x; test -n "$STATUSWIRE_TOKEN"'`).
		want(t, 0, "", "+ test -n "+token+"\n")
	r.wantOutput(t, "trace", status.RunCompleted, "+ test -n [hidden]\n")

	r.start(t, `echo $ALICE > file; STATUSWIRE_TOKEN_FILE=file $EXEC --id files --no-mask-env '*' -- bash -c '
		echo $(cat file data/keys/{operator.nk,token.secret}) ${STATUSWIRE_EXEC%@*} $(statuswire key create ci --role service --bearer 2>/dev/null)'`).wait(t, 0)
	r.wantOutput(t, "files", status.RunCompleted, "[hidden] [hidden] [hidden] [hidden] [hidden]\n")

	// The nested publish makes exec read and flush the first half.
	job := r.start(t, `$EXEC --id split -- bash -c 'printf files; read; printf " ${SERVICE:0:30}"; statuswire publish c1 info half; echo ${SERVICE:30}'`)
	testkit.Eventually(t, "the last letter, which could begin a token, is published", func() bool {
		return r.awaitRun(t, "split", status.RunRunning).Parts["output"] == "files"
	})
	job.send(t, "\n")
	job.want(t, 0, "files "+token+"\n", "")
	r.wantOutput(t, "split", status.RunCompleted, "files [hidden]\n")
}

func TestShellExecHidesSecretVariables(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	job := r.start(t, `export DB_PASSWORD='pa"ss word' SSH_KEY=$'first line\nsecond line' USE_TOKEN=true PIN=4711 CACHE_KEY=linux-amd64
		$EXEC --id r --mask-env PIN --no-mask-env 'CACHE_*' -- bash -c '
			echo $DB_PASSWORD "$SSH_KEY" $SSH_KEY $USE_TOKEN $PIN $CACHE_KEY
			statuswire publish c1 info "$DB_PASSWORD $PIN $CACHE_KEY"
			statuswire ask Which? --option $PIN --option "$DB_PASSWORD" --timeout 100ms 2>&1 | grep -o "two options"
			statuswire ask "Use $PIN?" --id q --option "use $PIN" --option no'`)
	awaitPrinted(t, &job.out, "two options")
	wantContains(t, "question", r.awaitRun(t, "r", status.RunWaiting).Questions["q"].Text, "Use [hidden]?")
	r.wantRunReply(t, r.alice, "POST runs/r/questions/q/answer", `{"value":"use [hidden]"}`, "answered")
	job.want(t, 0, "pa\"ss word first line\nsecond line first line second line true 4711 linux-amd64\ntwo options\nuse 4711\n", "question q: Use [hidden]? [use [hidden]/no]\n")
	r.wantOutput(t, "r", status.RunCompleted, "[hidden] [hidden] [hidden] [hidden] true [hidden] linux-amd64\ntwo options\nuse [hidden]\n")
	wantContains(t, "statuses", r.texts(t, "info"), "[hidden] [hidden] linux-amd64\n")
	r.start(t, `$EXEC --mask-env 4711 -- true`).want(t, 0, "", "matches no variable")
}

func TestShellExecHidesEncodedAndColouredSecrets(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	r.start(t, `export DB_PASSWORD='S3cret!pass@word(1)' CONNECTION="host=db password='two words here' user=app"
		$EXEC --id r -- bash -c '
			node -p "encodeURIComponent(process.env.DB_PASSWORD)"
			echo $CONNECTION
			echo $DB_PASSWORD | GREP_COLORS=mt=1:ne grep --color=always pass
			echo $DB_PASSWORD | GREP_COLORS=mt=1:ne grep --color=always S3 | statuswire publish c1 info'`).wait(t, 0)
	r.wantOutput(t, "r", status.RunCompleted, "[hidden]\nhost=db password='[hidden]' user=app\n[hidden]\x1b[1m\x1b[m\n")
	wantContains(t, "statuses", r.texts(t, "info"), "\x1b[1m[hidden]\x1b[m\n")
}

func TestShellCommandsNameHiddenVariables(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	job := r.start(t, `export S3_KEY=exports/may.csv CACHE_KEY=linux-amd64 A_TOKEN=printed B_TOKEN=asked-for C_TOKEN=logged D_TOKEN=unused
		$EXEC --id r -- bash -c '
			echo $A_TOKEN
			for n in 1 2; do statuswire publish c1 info "https://files/$S3_KEY $CACHE_KEY"; done
			statuswire ask $B_TOKEN --timeout 100ms 2>/dev/null
			statuswire publish c1 info $C_TOKEN 2>log; grep -o C_TOKEN log | head -1'`).wait(t, 0)
	r.wantOutput(t, "r", status.RunCompleted, "[hidden]\nC_TOKEN\n")
	wantContains(t, "statuses", r.texts(t, "info"), "https://files/exports/may.csv [hidden]\n")
	for name, want := range map[string]int{"A_TOKEN": 1, "CACHE_KEY": 1, "B_TOKEN": 1, "D_TOKEN": 0, "S3_KEY": 0} {
		if got := job.err.Count("--no-mask-env " + name); got != want {
			t.Errorf("%s is named %d times, want %d", name, got, want)
		}
	}
	for _, secret := range []string{"printed", "linux-amd64", "asked-for"} {
		if job.err.Count(secret) > 0 {
			t.Errorf("a warning has the value %s", secret)
		}
	}
}

func TestShellCommandsPublishNoCredential(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	r.wantRunReply(t, "", "PUT runs/stuck", "", "running")
	published := r.start(t, `set -e; T=$(echo $SERVICE)
		{
			statuswire publish c1 info "$T" --id $T --metadata "{\"$T\":[\"\\u0073${T:1}\"]}"
			printf "$T\n%64490s$T\n" x | statuswire publish c1 info
			echo $T | iconv -t UTF-16 | statuswire publish c1 info
			$EXEC --id $T --title "$(printf %490s x)$T" -- true
			$EXEC -- $T || true
			$EXEC -- statuswire ask "$(printf %4070s x)$T" --id $T --option $T --timeout 100ms || true
			statuswire run end c1 stuck --reason $T
			statuswire conversation create c2 --owner alice --title $T
			statuswire user block bob --reason $T
		} >&2
		statuswire tail c1 --json --no-follow --last 100 | tr -s ' '
		statuswire conversation list --json; statuswire user list --json`).wait(t, 0).out.String()
	for line := range strings.Lines(published) {
		if strings.Contains(line, "wk_") {
			t.Errorf("published %s", line)
		}
	}
	wantContains(t, "statuses", published, `{"[hidden]":["[hidden]"]}`)
}
